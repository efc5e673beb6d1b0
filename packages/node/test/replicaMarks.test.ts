import t from 'tap'
import { beginInstall, retiredKey, retiredRow } from '@kvorum/machine'
import { ALL_KEYS, EMPTY, groupId, nodeId, toKeyString, utf8, type StoreWrite } from '@kvorum/model'
import { encodeMetaCommand, placedShard, rangesBetween } from '@kvorum/placement'
import { holdBack } from './heldBack.js'
import { merge, metaOf, split, startsAt } from './merges.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put, reply } from './requests.js'

/** Marks in the store say which keys a replica has to clear. One that is overlooked or outdated clears another replica's keys. */

interface Setting {
  readonly cluster: MiniCluster
  readonly first: MiniNode
  /** Has only shard 2 at first. */
  readonly fourth: MiniNode
}

const WITHOUT = [1, 2, 3]
const WITH = [1, 2, 4]

function started(): Setting {
  const limits = { snapshotChunkBytes: 1, snapshotEntries: 20, catchUpEntries: 5 }
  const cluster = new MiniCluster({
    nodes: 5,
    ranges: rangesBetween([utf8('m')]),
    replicas: 3,
    oracle: true,
    limits,
  })
  const first = cluster.nodes[0]!
  for (const key of ['a', 'k', 'x']) reply(cluster.ask(first, put(key, `value of ${key}`)))
  return { cluster, first, fourth: cluster.nodes[3]! }
}

function place({ cluster, first }: Setting, shard: number, members: number[]): void {
  const group = groupId(shard)
  const before = placedShard(metaOf(first)!, group)!.nodes
  const nodes = members.map(member => nodeId(BigInt(member)))
  reply(
    cluster.ask(first, {
      kind: 'meta',
      command: encodeMetaCommand({ kind: 'placeShard', group, before, nodes, override: true }),
    }),
  )
  cluster.run(2_000)
}

function restart(node: MiniNode): void {
  node.kill()
  node.restart()
  node.cluster.run(2_000)
}

const has = ({ rows }: MiniNode, key: string): boolean =>
  [...rows.values()].some(({ value }) => Buffer.from(value).includes(`value of ${key}`))

function splitAtG({ cluster, first }: Setting): void {
  reply(cluster.ask(first, split('g')))
  cluster.until(() => startsAt(first).length === 3)
}

void t.test(
  'what an interrupted first snapshot has brought is deleted when the shard goes elsewhere',
  async t => {
    const setting = started()
    const { cluster, first, fourth } = setting
    splitAtG(setting)
    const last = holdBack(cluster, parcel => parcel.kind === 'snapshotChunk' && parcel.done)
    place(setting, 3, WITH)
    t.ok(has(fourth, 'k'))
    fourth.kill()
    last.release()
    place(setting, 3, WITHOUT)
    restart(fourth)
    t.notOk(has(fourth, 'k'))
    reply(cluster.ask(first, merge(1, 3)))
    cluster.run(2_000)
    place(setting, 1, WITH)
    restart(fourth)
    t.ok(has(fourth, 'k'))
  },
)

void t.test('a shard that returns after a split does not clear its former keys', async t => {
  const setting = started()
  const { cluster, fourth } = setting
  const chunks = holdBack(cluster, parcel => parcel.kind === 'snapshotChunk' && parcel.chunk > 0)
  place(setting, 1, WITH)
  place(setting, 1, WITHOUT)
  chunks.release()
  splitAtG(setting)
  place(setting, 3, WITH)
  t.ok(has(fourth, 'k'))
  const offers = holdBack(cluster, parcel => parcel.kind === 'raft' && parcel.message.kind === 'snapshot')
  place(setting, 1, WITH)
  restart(fourth)
  offers.release()
  cluster.run(3_000)
  t.same([has(fourth, 'a'), has(fourth, 'k')], [true, true])
})

void t.test('a start finds the mark of a replica that has gone, however slow the store is', async t => {
  const setting = started()
  const { cluster } = setting
  const third = cluster.nodes[2]!
  place(setting, 1, WITH)
  t.ok(third.rows.has(toKeyString(retiredKey(groupId(1)))))
  for (third.storeDelay = 1; third.storeDelay <= 12; third.storeDelay++) {
    restart(third)
    t.ok(third.state.replicas.retired.has(groupId(1)), `after ${third.storeDelay} ms`)
  }
})

void t.test('an outdated mark, as older releases could leave one, costs no live keys', async t => {
  const { fourth } = started()
  const { checksum } = fourth.options
  const group = groupId(1)
  const marks: StoreWrite[] = [
    ...beginInstall({ group, range: ALL_KEYS }, EMPTY, checksum),
    retiredRow(group, { phase: 'clearing', range: ALL_KEYS }, checksum),
  ]
  for (const { key, value } of marks) {
    fourth.cluster.run(1_000)
    fourth.rows.set(toKeyString(key), { key, value: value! })
    restart(fourth)
    t.ok(has(fourth, 'x'))
  }
})
