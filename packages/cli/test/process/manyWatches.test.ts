import t, { type Test } from 'tap'
import { connect, type KvorumClient, type Watcher, type WatchEvent } from '@kvorum/client'
import { Cluster } from './cluster.js'
import { RealEtcd, skipWithoutEtcd, temporaryDirectory } from './realEtcd.js'

/** A client with more watches than its connection may have streams, as behind most HTTP/2 proxies. */

t.setTimeout(300_000)

const FLAGS = ['--max-concurrent-streams=100']
const WATCHES = 150

interface Server {
  readonly endpoint: string
  readonly restart: () => Promise<unknown>
}

async function startKvorum(t: Test): Promise<Server> {
  const cluster = await Cluster.start(t, { nodes: 1, flags: [...FLAGS, '--initial-split-keys=b'] })
  const node = cluster.nodes[0]!
  const restart = async (): Promise<void> => {
    await node.stop('SIGKILL')
    node.start()
    await cluster.healthy()
  }
  return { endpoint: cluster.endpoints[0]!, restart }
}

async function startEtcd(t: Test): Promise<Server> {
  const etcd = await (await RealEtcd.create(t, `${temporaryDirectory(t)}/data`)).start(FLAGS)
  return { endpoint: etcd.endpoint, restart: () => etcd.stop().then(() => etcd.start(FLAGS)) }
}

/** Reads a watch without closing it. */
function readerOf(watch: Watcher): (count: number) => Promise<WatchEvent[]> {
  const events = watch[Symbol.asyncIterator]()
  return async count => {
    const read: WatchEvent[] = []
    while (read.length < count) read.push((await events.next()).value!)
    return read
  }
}

/** They share two namespaces, in which the keys have the same names. */
async function watched(db: KvorumClient, at: number) {
  const [keys, key] = [db.namespace(at % 2 === 0 ? 'a/' : 'b/'), `k${at >> 1}`]
  const watch = keys.watch(key)
  await watch.started
  const read = readerOf(watch)
  return {
    close: () => watch.close(),
    isTold: async (round: string): Promise<boolean> => {
      const { revision } = await keys.put(key, round)
      const [event] = await read(1)
      return event!.revision === revision && event!.entry.name === key
    },
  }
}

for (const [name, skip, start] of [
  ['kvorum', false, startKvorum],
  ['etcd', skipWithoutEtcd, startEtcd],
] as const)
  t.test(`on ${name}`, { skip }, async t => {
    const { endpoint, restart } = await start(t)
    const db = await connect({ endpoints: endpoint, timeoutMs: 60_000, retry: { attemptsMax: 1_000 } })
    t.teardown(() => db.close())
    let all = await Promise.all(Array.from({ length: WATCHES }, (_, at) => watched(db, at)))
    const allAreTold = async (round: string): Promise<void> => {
      const told = await Promise.all(all.map(({ isTold }) => isTold(round)))
      t.equal(told.filter(Boolean).length, all.length, round)
    }
    await allAreTold('each gets its own event')

    await Promise.all(all.slice(-20).map(({ close }) => close()))
    all = all.slice(0, -20)
    await allAreTold('after some were closed')

    const slow = db.watch('large', { queueMax: 1 })
    await slow.started
    const revisions: number[] = []
    while (revisions.length < 60) revisions.push((await db.put('large', Buffer.alloc(100_000))).revision)
    await allAreTold('while one is not read')
    const read = readerOf(slow)
    t.same(
      (await read(revisions.length)).map(({ revision }) => revision),
      revisions,
      'that one misses nothing',
    )

    await restart()
    await db.get('large')
    await allAreTold('after a restart')

    await db.compact(revisions[0]!)
    await t.rejects(readerOf(db.watch('large', { from: 1 }))(1), { code: 'ERR_KV_COMPACTED' })
    await allAreTold('after another one has failed')
  })
