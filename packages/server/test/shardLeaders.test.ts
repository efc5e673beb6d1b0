import { Metadata } from '@grpc/grpc-js'
import { groupId, nodeId, prefixRange, type ShardView } from '@kvorum/model'
import type { Rights } from '@kvorum/placement'
import t from 'tap'
import { leadersFor } from '#src/rpc/shardLeaders.js'
import { bytes, withServer } from './caller.js'
import { signIn, withUsers } from './users.js'

const LIST = 'kvorum.v1.Shard/List'

/** By the first key of each shard. */
const LEADERS = { '': 1n, 'r/5': 2n, 'secret/1': 3n, 'w/5': 1n, 'w/7': 1n, x: 2n }

const SHARDS = Object.entries(LEADERS).map(([start, leader], at, all): ShardView => {
  const end = all[at + 1]?.[0]
  return {
    group: groupId(at + 1),
    range: { start: bytes(start), end: end === undefined ? null : bytes(end) },
    epoch: 1,
    leader: nodeId(leader),
    heldAt: null,
    replicas: [],
    logicalBytes: 0,
    operation: { kind: 'none' },
  }
})

function toldTo(readable: string[] | null, writable: string[] = []): string[] {
  const ranges = (prefixes: string[]) => prefixes.map(prefix => prefixRange(bytes(prefix)))
  const rights = readable && ({ readable: ranges(readable), writable: ranges(writable) } as unknown as Rights)
  return leadersFor(SHARDS, rights).map(({ start, leader }) => `${Buffer.from(start).toString()}:${leader}`)
}

t.test('users are told who leads their keys, and no key that they may not read', async t => {
  t.strictSame(toldTo(null), [':1', 'r/5:2', 'secret/1:3', 'w/5:1', 'x:2'], 'authentication is off')
  t.strictSame(toldTo(['r/']), [':1', 'r/5:2'])
  t.strictSame(toldTo(['w/'], ['w/']), [':1', 'w/:3', 'w/5:1'])
  t.strictSame(toldTo(['a', 'r/', 'w', 'z']), [':1', 'r/5:2', 'w:3', 'w/5:1', 'z:2'], 'x is just behind w')
  t.strictSame(toldTo([], ['w/']), [':1', 'w/:3'], 'may only write')
  t.strictSame(toldTo([]), [':1'], 'leases are in the first shard')
})

t.test('any user may ask for the leaders, and only root for the shards', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const { tokens } = await signIn(caller, server)
    const views = server.node.shards()
    server.node.shards = () => ({ ...views, shards: SHARDS })
    const metadata = new Metadata()
    await t.rejects(caller.call(LIST, { leaders_only: true }, metadata), /user name is empty/)
    metadata.set('token', tokens.writer)
    await t.rejects(caller.call(LIST, {}, metadata), /permission denied/)
    const { shards, nodes } = await caller.call(LIST, { leaders_only: true, serializable: true }, metadata)
    t.strictSame(
      shards.map(({ start, end, leader_id: leader }) => [String(start), String(end), leader]),
      [
        ['', '', 1n],
        ['w/', '', 3n],
        ['w/5', '', 1n],
      ],
    )
    t.strictSame(nodes, [])
  }),
)
