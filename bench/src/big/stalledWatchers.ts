import { once } from 'node:events'
import { connect, type ClientHttp2Session } from 'node:http2'
import type { Watcher } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { HOST } from '../loopback.js'
import { ResidentPeak } from '../processes.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const PUTS = 20_000
const VALUE = Buffer.alloc(1_024)
const KEY = 'k'
/** A gRPC message: the WatchRequest that creates a watch on KEY. */
const CREATE = Buffer.from([0, 0, 0, 0, 5, 10, 3, 10, 1, KEY.charCodeAt(0)])

/** Clients of one member stop reading their watches, while one more keeps reading. */
export async function stalledWatchers(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const stalled of [0, Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3 })
    const sessions: ClientHttp2Session[] = []
    await times(stalled, async () => sessions.push(await stall(cluster)))
    rows.push([String(stalled), ...(await measure(cluster)).map(figure)])
    for (const session of sessions) session.destroy()
    await clusters.close(cluster)
  }
  return markdownTable(['stalled watchers', 's until a reading one has all', 'peak MB'], rows)
}

async function stall(cluster: Cluster): Promise<ClientHttp2Session> {
  const session = connect(`http://${HOST}:${cluster.port(0)}`)
  const call = session.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Watch/Watch',
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  call.write(CREATE)
  await once(call, 'readable')
  return session
}

async function measure(cluster: Cluster): Promise<number[]> {
  await using db = await clientOf(cluster, 0)
  const watcher = db.watch(KEY)
  await watcher.started
  const peak = new ResidentPeak(() => [cluster.pid(0)], 'RssAnon')
  const { seconds } = await costOf(cluster, () =>
    Promise.all([times(PUTS, () => db.put(KEY, VALUE)), readAll(watcher)]),
  )
  return [seconds, peak.stop() / 1e6]
}

async function readAll(watcher: Watcher): Promise<void> {
  let events = 0
  for await (const _ of watcher) if (++events === PUTS) return
  throw new Error(`the watch ended after ${events} events`)
}
