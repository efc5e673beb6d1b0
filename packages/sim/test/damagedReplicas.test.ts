import t from 'tap'
import { groupId, META_GROUP, utf8, type ClientRequest } from '@kvorum/model'
import { encodeMetaCommand, META_ROW } from '@kvorum/placement'
import { planRun, SECOND } from '@kvorum/sim'
import { recover, type MemoryDisk } from '@kvorum/storage'
import { Cluster } from '#src/cluster/cluster.js'
import { compareStates, demand } from '#src/demands/phases.js'
import { Client } from '#src/workloads/client.js'
import { put } from '#src/workloads/requests.js'

const FIRST = groupId(1)
/** Says, among other things, which keys the first shard has. */
const SHARD_ROW = Buffer.from('G\0\0\0\x01M')

const wait = ({ schedule }: Cluster, seconds: number): void =>
  schedule.runUntil(schedule.now + seconds * SECOND)

function ask(cluster: Cluster, request: ClientRequest): void {
  let done = false
  new Client(cluster, cluster.random).ask(request, ({ kind }) => (done = kind === 'ok'))
  demand(cluster, 'the request succeeds', 10 * SECOND, () => done)
  wait(cluster, 2)
}

/** Without faults and without a balancer; two keys in the first shard. */
function begin(): Cluster {
  const plan = planRun(1, { profile: 'deposed', simplified: ['no automatic splits', 'no upkeep'] })
  const swarm = { ...plan.swarm, cluster: { ...plan.swarm.cluster, balanced: false } }
  const cluster = new Cluster({ ...plan, swarm })
  for (const node of cluster.nodes) node.start()
  wait(cluster, 2)
  for (const key of ['g1/a', 'g1/z']) {
    let done = false
    const write = { kind: 'write', op: put(key, key) } as const
    const client = new Client(cluster, cluster.random)
    client.askKv(FIRST, cluster.histories.get(FIRST)!, write, ({ kind }) => (done = kind === 'ok'))
    demand(cluster, 'the put succeeds', 10 * SECOND, () => done)
  }
  wait(cluster, 1)
  return cluster
}

t.test('a replica that is repaired by an old map leaves the other half of a split alone', async t => {
  const cluster = begin()
  ask(cluster, {
    kind: 'meta',
    command: encodeMetaCommand({ kind: 'splitShard', at: utf8('g1/m'), group: null }),
  })
  const node = cluster.leaderOf(FIRST)!
  node.crash(false)
  for (const key of [META_ROW, SHARD_ROW]) node.engine.corrupt(key, Buffer.alloc(9))
  node.rotten = true
  node.start()
  wait(cluster, 6)
  t.equal(node.state?.groups.get(FIRST)?.machine.installing, false, 'it is repaired')
  t.doesNotThrow(() => compareStates(cluster))
})

/** Flips a bit that makes the log of the meta group unusable, and leaves the other groups alone. */
function damageMetaLog(disk: MemoryDisk): void {
  for (const { name, bytes } of disk.listSync().filter(file => file.name.endsWith('.wal')))
    for (let offset = bytes - 1; offset > 0; offset -= 16) {
      disk.flip(name, offset, 1)
      const found = recover(disk.listSync(), disk.readSync.bind(disk), null)
      const [first, ...others] =
        found.kind === 'recovered' ? found.groups.filter(({ corrupt }) => corrupt !== null) : []
      if (first?.group === META_GROUP && first.soundRuns.length === 0 && others.length === 0) return
      disk.flip(name, offset, 1)
    }
}

t.test('a member whose log of the meta group is damaged does not keep leading a shard', async t => {
  const cluster = begin()
  const node = cluster.leaderOf(FIRST)!
  node.crash(false)
  damageMetaLog(node.disk)
  node.damaged = true
  node.start()
  wait(cluster, 3)
  t.strictSame(node.corruptGroups, [META_GROUP])
  cluster.leaderOf(FIRST)!.request({ kind: 'moveLeader', group: FIRST, to: node.id }, 1_000, () => undefined)
  demand(cluster, 'it leads', 5 * SECOND, () => cluster.leaderOf(FIRST) === node)
  wait(cluster, 2)
  t.not((cluster.leaderOf(FIRST) ?? node).station, node.station)
})
