import t from 'tap'
import { groupId, LIMITS, pointRange, utf8 } from '@kvorum/model'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { put } from './requests.js'
import { revisionOf, threeShards } from './threeShards.js'
import { isCreated, PLAIN, seen, told, watch } from './watching.js'

/** Kubernetes serves a consistent list from its cache once a progress response has reached the list's revision. */

const HEARTBEAT_MS = 1_000
const WAIT_MS_MAX = 200
const LAYOUTS: Readonly<Record<string, MiniOptions>> = {
  'one member': { nodes: 1 },
  'all shards on all members': {},
  'shards on some members': { nodes: 5, replicas: 3 },
}

const ask = (node: MiniNode): void => node.watch(1, { kind: 'progress' })
const responses = (node: MiniNode): number[] => told(node, -1).map(({ header }) => header.revision)

function watchKey(node: MiniNode, id: number, key: string): void {
  node.watch(1, { kind: 'create', create: { ...PLAIN, watchId: id, range: pointRange(utf8(key)) } })
  node.cluster.until(() => isCreated(node, id))
}

/** Calls `tick` every millisecond until all members have responded, and returns how long that took. */
function waitForResponses(cluster: MiniCluster, tick: () => void = () => undefined): number {
  const since = cluster.now
  cluster.until(() => {
    tick()
    return cluster.nodes.every(node => responses(node).length > 0) || cluster.now > since + 2 * HEARTBEAT_MS
  })
  return cluster.now - since
}

for (const [layout, options] of Object.entries(LAYOUTS)) {
  const watchingIdleKey = (): MiniCluster => {
    const cluster = threeShards({ ...options, heartbeatMs: HEARTBEAT_MS })
    cluster.run(3 * HEARTBEAT_MS)
    for (const node of cluster.nodes) watchKey(node, 1, 'z')
    return cluster
  }

  t.test(`${layout}: a response does not wait for a heartbeat`, async t => {
    const cluster = watchingIdleKey()
    const revision = revisionOf(cluster.ask(cluster.nodes[0]!, put('a', '1')))
    cluster.run(100)
    cluster.nodes.forEach(ask)
    const waited = waitForResponses(cluster)
    t.ok(waited < WAIT_MS_MAX, `${waited} ms`)
    for (const node of cluster.nodes) t.same(responses(node), [revision])
  })

  t.test(`${layout}: a client that keeps asking during writes gets responses`, async t => {
    const cluster = watchingIdleKey()
    const write = (): void => void cluster.nodes[0]!.request(put('a', '1'))
    for (let i = 0; i < 50; i++, cluster.run(1)) write()
    const waited = waitForResponses(cluster, () => {
      write()
      cluster.nodes.forEach(ask)
    })
    t.ok(waited < WAIT_MS_MAX, `${waited} ms`)
  })

  t.test(`${layout}: a stream that watches a busy shard and an idle one gets a response`, async t => {
    const cluster = watchingIdleKey()
    for (const node of cluster.nodes) watchKey(node, 2, 'a')
    const write = (): void => void cluster.nodes[0]!.request(put('a', '1'))
    for (let i = 0; i < 50; i++, cluster.run(1)) write()
    cluster.nodes.forEach(ask)
    const waited = waitForResponses(cluster, write)
    t.ok(waited < WAIT_MS_MAX, `${waited} ms`)
  })
}

t.test('a member that is still loading responds once it is ready', async t => {
  const cluster = threeShards()
  const node = cluster.nodes[2]!
  const revision = revisionOf(cluster.ask(node, put('a', '1')))
  node.kill()
  node.storeDelay = 5
  node.restart()
  watch(node, 1)
  cluster.run(1)
  ask(node)
  cluster.until(() => responses(node).length > 0)
  t.ok(responses(node)[0]! >= revision)
})

t.test('events wait only briefly for a progress response that a silent shard holds up', async t => {
  const cluster = threeShards({ nodes: 5, replicas: 3 })
  const idle = groupId(3)
  const node = cluster.nodes.find(({ state }) => !state.groups.has(idle))!
  watchKey(node, 1, 'z')
  watchKey(node, 2, 'a')
  let puts = 0
  const writeUntil = (isDone: () => boolean): void =>
    cluster.until(() => {
      node.request(put('a', `${++puts}`))
      return isDone()
    }, 2 * LIMITS.followMs)
  writeUntil(() => puts === 50)
  ask(node)
  writeUntil(() => node.state.hub.streams.get(1)!.heldBackUntil !== null)
  cluster.isLost = parcel =>
    parcel.kind === 'request' && parcel.group === idle && parcel.request.kind === 'resolve'
  cluster.until(() => seen(node, 2).length === puts, 2 * node.options.electionTimeoutMs)
  t.same(responses(node), [])
  cluster.isLost = () => false
  writeUntil(() => responses(node).length > 0)
  const at = node.watched.findIndex(({ watchId }) => watchId === -1)
  cluster.until(() => seen(node, 2).length === puts)
  const progress = responses(node)[0]!
  t.ok(
    node.watched.every(
      (one, i) => one.kind !== 'events' || one.events.every(({ kv }) => kv.mod <= progress === i < at),
    ),
    'the response stands between the events up to its revision and the later ones',
  )
})

t.test('an overdue response costs a turn nothing, and still comes', async t => {
  const cluster = threeShards({ nodes: 5, replicas: 3 })
  const idle = groupId(3)
  const node = cluster.nodes.find(({ state }) => !state.groups.has(idle))!
  watchKey(node, 1, 'z')
  cluster.isLost = parcel => parcel.kind === 'request' && parcel.group === idle
  const revision = revisionOf(cluster.ask(node, put('a', '1')))
  ask(node)
  const { electionTimeoutMs } = node.options
  cluster.run(2 * electionTimeoutMs)
  let looks = 0
  for (let ms = 0; ms < electionTimeoutMs; ms++, cluster.run(1)) looks += node.state.hub.unanswered.size
  t.ok(looks <= 2, `${looks} looks`)
  t.same(responses(node), [])
  cluster.isLost = () => false
  cluster.until(() => responses(node).length > 0)
  t.same(responses(node), [revision])
  cluster.run(2 * electionTimeoutMs)
  t.equal(node.state.hub.overdue.size, 0)
})
