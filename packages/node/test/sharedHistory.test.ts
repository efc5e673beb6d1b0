import t from 'tap'
import { userKeyOf } from '@kvorum/machine'
import { fromUtf8, utf8, type KeyRange } from '@kvorum/model'
import { merge, reshape, untilShards, valuesAt } from './merges.js'
import { MiniCluster, type MiniNode, type MiniOptions } from './miniCluster.js'
import { put, reply } from './requests.js'
import { revisionOf } from './threeShards.js'

/** The history rows of all shards lie together. Work for many shards must not read them once for each. */

const KEYS = 'abcdefghijkl'.split('')
const ROUNDS = 200
const CHANGES = KEYS.length * ROUNDS
const VALUES = KEYS.map(key => `${key}=${ROUNDS}`).join(' ')

/** Each key has a shard of its own. */
function started(options: MiniOptions): MiniCluster {
  const ranges = KEYS.map((key, at): KeyRange => ({
    start: utf8(at === 0 ? '' : key),
    end: at + 1 < KEYS.length ? utf8(KEYS[at + 1]!) : null,
  }))
  const cluster = new MiniCluster({ ranges, oracle: true, ...options })
  cluster.run(1_000)
  return cluster
}

function written(options: MiniOptions = {}): MiniCluster {
  const cluster = started(options)
  const node = cluster.nodes[0]!
  for (let round = 1; round < ROUNDS; round++) for (const key of KEYS) node.request(put(key, `${round}`))
  cluster.until(() => node.results.size === CHANGES - KEYS.length)
  for (const key of KEYS) reply(cluster.ask(node, put(key, `${ROUNDS}`)))
  return cluster
}

const HISTORY = 'H'.charCodeAt(0)

const keysInHistory = ({ rows }: MiniNode): string[] =>
  [...rows.values()].filter(({ key }) => key[0] === HISTORY).map(({ key }) => fromUtf8(userKeyOf(key)!))

const historyRead = ({ rowsScanned }: MiniNode): number => rowsScanned.get(HISTORY) ?? 0

t.test('one pass compacts all shards', async t => {
  const cluster = written({ limits: { flushAfterMs: 5 } })
  const node = cluster.nodes[0]!
  const revision = revisionOf(cluster.ask(node, put('a', `${ROUNDS}`)))
  cluster.run(100)
  for (const each of cluster.nodes) each.storeDelay = 20
  reply(cluster.ask(node, { kind: 'compact', revision, physical: true }))
  cluster.run(1_000)
  for (const each of cluster.nodes) {
    t.strictSame(keysInHistory(each), ['a'])
    t.ok(historyRead(each) < 2 * CHANGES, `${historyRead(each)} rows were read for ${CHANGES} changes`)
    t.equal(valuesAt(each), VALUES)
  }
})

t.test('one pass clears all shards whose merges a member has missed', async t => {
  const cluster = written({ limits: { snapshotEntries: 2, catchUpEntries: 1, flushAfterMs: 5 } })
  const away = cluster.nodes[2]!
  // The first merge needs all members, as it raises the level.
  reshape(cluster, merge(1, 2), KEYS.length - 1)
  away.kill()
  cluster.run(3_000)
  for (let right = 3; right <= KEYS.length; right++)
    reshape(cluster, merge(1, right), KEYS.length + 1 - right)
  const before = historyRead(away)
  away.restart()
  cluster.until(() => away.state.counters.snapshotsInstalled > 1)
  untilShards(cluster, 1)
  const read = historyRead(away) - before
  t.ok(read <= 5 * CHANGES, `${read} rows were read for ${CHANGES} changes`)
  t.strictSame(keysInHistory(away).sort(), keysInHistory(cluster.nodes[0]!).sort())
  t.equal(valuesAt(away), VALUES)
})

const historyOf = ({ rows }: MiniNode): string =>
  [...rows.values()]
    .filter(({ key }) => key[0] === HISTORY)
    .map(({ key, value }) => Buffer.concat([key, value]).toString('hex'))
    .sort()
    .join()

const QUIET_KEYS = KEYS.slice(1)
const BUSY_WRITES = 600

/** Many writes of the first key, then one of each of the others. */
function writeUnevenly(cluster: MiniCluster, value: string, busyWrites: number): void {
  const node = cluster.nodes[0]!
  const answered = node.results.size + busyWrites
  for (let write = 0; write < busyWrites; write++) node.request(put('a', value))
  cluster.until(() => node.results.size === answered)
  for (const key of QUIET_KEYS) reply(cluster.ask(node, put(key, value)))
}

t.test('snapshots of quiet shards do not read the history of a busy one', async t => {
  const cluster = started({ limits: { snapshotEntries: 2, catchUpEntries: 1, flushAfterMs: 5 } })
  const [node, , away] = cluster.nodes as [MiniNode, MiniNode, MiniNode]
  for (const value of ['1', '2', '3', '4']) writeUnevenly(cluster, value, BUSY_WRITES)
  const revision = revisionOf(cluster.ask(node, put('b', '4')))
  cluster.run(1_000)
  away.kill()
  cluster.run(3_000)
  for (const value of ['5', '6', '7', '8', '9']) writeUnevenly(cluster, value, 0)
  const readByAll = (): number => cluster.nodes.reduce((sum, each) => sum + historyRead(each), 0)
  const before = readByAll()
  away.restart()
  cluster.until(() => away.state.counters.snapshotsInstalled >= QUIET_KEYS.length)
  cluster.run(3_000)
  const read = readByAll() - before
  t.ok(read < 3 * revision, `${read} rows were read, and the history has ${revision}`)
  t.equal(historyOf(away), historyOf(node))
  t.equal(valuesAt(away), ['a=4', ...QUIET_KEYS.map(key => `${key}=9`)].join(' '))
})
