import type { KvNode } from '@kvorum/model'
import { decodeMetaCommand } from '@kvorum/placement'
import t from 'tap'
import { DeadMembers } from '#src/replacement/deadMembers.js'

const DEAD_MS = 300_000
const IDS = [1n, 2n, 3n, 4n]
const LEARNER = 4n

/** Who is removed for a newcomer at `url`, after `away` has had no direct connection for `ms`. */
function removed(
  away: bigint,
  ms: number,
  url: string,
  replicas: readonly bigint[] = [1n, 2n, 3n],
  isRelayed = false,
  operation: object = { kind: 'none' },
): bigint | null {
  const node = {
    members: () => IDS.map(id => ({ id, peerUrls: [`n${id}`], learner: id === LEARNER })),
    status: () => ({ peers: IDS.slice(1).map(id => ({ node: id, connected: id !== away })) }),
    shards: () => ({
      shards: [{ replicas, operation }],
      nodes: IDS.map(id => ({ node: id, connected: id !== away || isRelayed })),
    }),
  }
  const dead = new DeadMembers(node as unknown as KvNode, DEAD_MS)
  dead.removalFor([url], 0)
  const request = dead.removalFor([url], ms)
  dead.close()
  const command = request?.kind === 'meta' ? decodeMetaCommand(request.command) : null
  return command?.kind === 'removeMember' ? command.node : null
}

t.test('which member makes way for a newcomer', async t => {
  t.equal(removed(2n, 0, 'n2'), 2n, 'the one that had its address, at once')
  t.equal(removed(2n, DEAD_MS, 'n3'), null, 'nobody, if that one is alive')
  t.equal(removed(2n, DEAD_MS - 1, 'spare'), null, 'not one that may be restarting')
  t.equal(removed(2n, DEAD_MS, 'spare'), 2n, 'one that has been away for long')
  t.equal(removed(LEARNER, DEAD_MS, 'n4'), null, 'no learner')
  t.equal(removed(2n, DEAD_MS, 'n2', [2n]), null, 'not the only one with a shard')
  t.equal(removed(2n, DEAD_MS, 'n2', [1n, 2n]), null, 'not one that a majority needs')
})

t.test('a shard that is moving may still need its old replicas', async t => {
  const during = (from: bigint[], to: bigint[]): bigint | null =>
    removed(2n, 0, 'n2', to, false, { kind: 'move', from })
  t.equal(during([2n], [3n]), null)
  t.equal(during([1n, 2n, 9n], [1n, 2n, 3n]), null, 'one of them was removed')
  t.equal(during([1n, 2n, 3n], [1n, 3n, 4n]), 2n)
})

t.test('a member that is reached through another one is not dead', async t => {
  t.equal(removed(2n, DEAD_MS, 'spare', [1n, 2n, 3n], true), null)
  t.equal(removed(2n, 0, 'n2', [1n, 2n, 3n], true), null)
})
