import { crc32 } from 'node:zlib'
import {
  ALL_KEYS,
  encodeReply,
  groupId,
  HeldStateLost,
  ok,
  refuse,
  utf8,
  type ClientRequest,
  type ClientResult,
  type HeldShard,
} from '@kvorum/model'
import { createOverlay, createReader, hashKv, loadMachine, overlaySnapshot } from '@kvorum/machine'
import { encodeMetaCommand } from '@kvorum/placement'
import t from 'tap'
import { heldShard } from '#src/driver/heldShards.js'
import { five, held, run } from './heldCluster.js'
import type { MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

/** The state of all shards at one revision, held by nodes that have replicas of some of them. */

async function hashOf(revision: number, shards: readonly HeldShard[]): Promise<number> {
  let hash = 0
  for (const shard of shards) {
    const { group, range } = shard
    const machine = await run(
      shard,
      loadMachine({ group, range, checksum: (bytes, seed) => crc32(bytes, seed) }),
    )
    const reader = createReader(machine!, overlaySnapshot(createOverlay()), revision)
    const hashed = await run(shard, hashKv(reader, revision, hash))
    if (!hashed.ok) throw new Error(hashed.error.code)
    ;({ hash } = hashed.value)
  }
  return hash
}

t.test('every node can read all shards at one revision, of its own rows or from elsewhere', async t => {
  const cluster = five()
  const [all, ...others] = cluster.nodes
  const whole = held(cluster, all!)
  t.equal(whole.shards, null, 'it has all of them')
  const answer = cluster.ask(all!, { kind: 'hashKv', revision: whole.revision })
  const expected = reply(answer)
  const hashes: number[] = []
  for (const node of others) {
    const { revision, shards } = held(cluster, node)
    t.ok(revision >= whole.revision)
    t.strictSame(
      shards!.map(({ here }) => here),
      [1, 2].map(group => node.state.groups.has(groupId(group))),
    )
    hashes.push(await hashOf(whole.revision, shards!))
  }
  const { groups } = all!.state
  const own = await hashOf(
    whole.revision,
    [1, 2].map(id => {
      const group = groupId(id)
      const { range } = groups.get(group)!.machine.shard!
      const part = { group, range, index: 0, here: false }
      const nobody = (): never => t.fail('not asked') as never
      return heldShard(part, nobody, request => Promise.resolve(cluster.ask(all!, request)))
    }),
  )
  t.match(expected, { kind: 'hashed', hash: own })
  t.strictSame(
    hashes,
    others.map(() => own),
  )
})

t.test('a node without a replica says so instead of hashing a part', async t => {
  const cluster = five()
  const result = cluster.ask(cluster.nodes[3]!, { kind: 'hashKv', revision: 0 })
  t.equal(result.ok ? 'hashed' : result.error.code, 'unhealthy')
})

t.test('a replica that a move has left behind is not hashed', async t => {
  const cluster = five()
  const [node, second, third] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  for (const [id, leader] of [third, second].entries()) {
    cluster.ask(cluster.leaderOf(id)!, { kind: 'moveLeader', group: groupId(id), to: leader.id })
    cluster.until(() => cluster.leaderOf(id) === leader)
  }
  // The shard's leader cannot report that the move is over, so the old replica keeps its rows.
  cluster.isLost = parcel => parcel.kind === 'request' && parcel.request.kind === 'meta'
  const ids = cluster.nodes.map(({ id }) => id)
  const move = { group: groupId(1), before: ids.slice(0, 3), nodes: ids.slice(1, 4), override: false }
  cluster.ask(third, { kind: 'meta', command: encodeMetaCommand({ kind: 'placeShard', ...move }) })
  const stale = node.state.groups.get(groupId(1))!
  cluster.until(() => stale.isDropped)
  t.ok(cluster.ask(second, put('a', 'newer')).ok)
  const result = cluster.ask(node, { kind: 'hashKv', revision: 0 })
  t.equal(result.ok ? 'hashed' : result.error.code, 'unhealthy')
})

t.test(
  'what is compacted physically while it is read elsewhere is lost, and so is a shard that is cut',
  async t => {
    const cluster = five()
    const node = cluster.nodes[3]!
    const { revision, shards } = held(cluster, node)
    const away = shards!.find(({ here }) => !here)!
    const machine = loadMachine({ ...away, checksum: (bytes, seed) => crc32(bytes, seed) })
    t.ok(await run(away, machine))
    t.ok(cluster.ask(node, { kind: 'compact', revision, physical: true }).ok)
    const again = loadMachine({ ...away, checksum: (bytes, seed) => crc32(bytes, seed) })
    await t.rejects(run(away, again), HeldStateLost)
    const wider = { ...away, index: 0, here: false, range: { start: away.range.start, end: null } }
    const cut = heldShard(
      wider,
      need => away.fetch(need),
      request => Promise.resolve(cluster.ask(node, request)),
    )
    await t.rejects(cut.fetch({ gets: [utf8('x')], scans: [] }), HeldStateLost)
  },
)

const ROWS = Array.from({ length: 128 }, (_, at) => Buffer.from(`${at}`))

/** A shard whose leader has these values for the rows that it is asked for. Null: its reply is lost. */
function answeredBy(valuesOf: (gets: readonly Uint8Array[]) => readonly Uint8Array[] | null): HeldShard {
  const part = { group: groupId(1), range: ALL_KEYS, index: 0, here: false }
  const answer = (request: ClientRequest): ClientResult => {
    const values = valuesOf((request as Extract<ClientRequest, { kind: 'rows' }>).need.gets)
    if (values === null) return refuse('timeoutConnectionLost')
    const body = encodeReply({ kind: 'rows', compactRevision: 0, values, pages: [] })
    return ok({ header: { revision: 1, term: 1 }, body })
  }
  return heldShard(
    part,
    () => t.fail('not asked') as never,
    request => Promise.resolve(answer(request)),
  )
}

for (const [valueBytes, expected] of [
  [100, [16, 112, 128]],
  [500_000, [16, ...Array<number>(120).fill(2)]],
] as const)
  t.test(`rows of ${valueBytes} bytes are looked up in requests that suit their size`, async t => {
    const sizes: number[] = []
    const value = new Uint8Array(valueBytes)
    const shard = answeredBy(gets => {
      sizes.push(gets.length)
      return gets.map(() => value)
    })
    for (let page = 0; page < 2; page++)
      t.equal((await shard.fetch({ gets: ROWS, scans: [] })).values.length, ROWS.length)
    t.same(sizes, expected)
  })

t.test('a large request whose reply is lost is made again in smaller ones', async t => {
  const shard = answeredBy(gets => (gets.length > 16 ? null : gets))
  const { values } = await shard.fetch({ gets: ROWS, scans: [] })
  t.same(
    values.map(value => Buffer.from(value!)),
    ROWS,
  )
})
