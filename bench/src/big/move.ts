import { setTimeout as sleep } from 'node:timers/promises'
import { RawClient, type KvorumClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { fill } from '../fill.js'
import { openLoop } from '../load.js'
import { HOST } from '../loopback.js'
import { shardPuts, spaceOfShard } from '../shardLoads.js'
import { figure, markdownTable } from '../table.js'
import { clientOf } from './work.js'

const PUTS_PER_SECOND = 4_000
const PAUSE_MS = 50
/** The replica may vote before it has caught up. */
const AFTER_MS = 10_000
const PROBED = 'probe'
const STEADY = 0

/** A busy shard moves to a fourth member, whose clients keep reading and watching one of its keys. */
export async function busyMove(clusters: Clusters, count: number): Promise<string> {
  const cluster = await clusters.start({ system: 'ours', nodes: 4, flags: ['--replicas=3'] })
  const space = spaceOfShard(0, count, 256)
  const connection = await cluster.connect(0)
  await fill(connection, space)
  const admin = new RawClient({ endpoints: urlOf(cluster, 0) })
  const { request, target } = await planMove(cluster, admin)
  const db = await clientOf(cluster, target)
  const waits = { read: 0, event: 0, failed: 0, goOn: true }
  const load = { warmupMs: 0, measureMs: 5_000, requests: shardPuts([space], 1), connections: [connection] }
  const write = async (): Promise<void> => {
    while (waits.goOn) waits.failed += await openLoop(load, PUTS_PER_SECOND, {}).then(({ failed }) => failed)
  }
  const running = Promise.all([write(), timeReads(db, waits), timeEvents(db, waits)])
  const begun = performance.now()
  await admin.call('kvorum.v1.Shard/Move', request)
  do await sleep(500)
  while ((await admin.call('kvorum.v1.Shard/List', {})).shards.some(({ state }) => state !== STEADY))
  const seconds = (performance.now() - begun) / 1_000
  await sleep(AFTER_MS)
  waits.goOn = false
  await running
  connection.close()
  await Promise.all([db.close(), admin.close()])
  return markdownTable(
    ['keys', 's to move', 'slowest read ms', 'slowest event ms', 'failed'],
    [[String(count), ...[seconds, waits.read, waits.event].map(figure), String(waits.failed)]],
  )
}

const urlOf = (cluster: Cluster, member: number): string => `http://${HOST}:${cluster.port(member)}`

/** From a follower to the member that has no replica. */
async function planMove(cluster: Cluster, admin: RawClient) {
  const { shard, leader_id, replica_ids } = (await admin.call('kvorum.v1.Shard/List', {})).shards[0]!
  const members = await Promise.all(Array.from({ length: cluster.size }, (_, at) => cluster.status(at)))
  const target = members.findIndex(({ memberId }) => !replica_ids.includes(memberId))
  const from_id = replica_ids.find(id => id !== leader_id)!
  return { request: { shard, from_id, to_id: members[target]!.memberId }, target }
}

interface Waits {
  read: number
  event: number
  failed: number
  readonly goOn: boolean
}

async function timeReads(db: KvorumClient, waits: Waits): Promise<void> {
  for (; waits.goOn; await sleep(PAUSE_MS)) {
    const begun = performance.now()
    await db.get(PROBED).catch(() => waits.failed++)
    waits.read = Math.max(waits.read, performance.now() - begun)
  }
}

/** From sending a put to its event. */
async function timeEvents(db: KvorumClient, waits: Waits): Promise<void> {
  const watcher = db.watch(PROBED)
  await watcher.started
  const events = watcher[Symbol.asyncIterator]()
  for (; waits.goOn; await sleep(PAUSE_MS)) {
    const begun = performance.now()
    await Promise.all([db.put(PROBED, ''), events.next()])
    waits.event = Math.max(waits.event, performance.now() - begun)
  }
  await watcher.close()
}
