import { Worker } from 'node:worker_threads'
import type { Cluster } from './cluster.js'
import type { Http2Connection } from './http2/connection.js'
import type { ListJob, ListResult, Pace } from './listReader.js'
import { METHOD, putRequest, rangeRequest } from './messages.js'
import { metricMax } from './metrics.js'
import { cpuSeconds, ResidentPeak } from './processes.js'
import { keyOf, type KeySpace } from './requests.js'

/** One kind of reading: who reads what, and from whom. */
export interface Trial {
  readonly title: string
  readonly at: 'leader' | 'follower'
  readonly readers: readonly Reading[]
  /** etcd 3.4 has no RangeStream. */
  readonly onlyOurs?: true
}

export interface Reading {
  readonly over: 'grpc' | 'gateway' | 'stream'
  readonly pace: Pace
  /** Not waited for: it ends with the trial. */
  readonly background?: true
}

export interface TrialResult {
  /** Of the readers that are waited for: the slowest. */
  readonly seconds: number
  readonly bytes: number
  /** Lists, and single reads and puts. */
  readonly failed: number
  /** Of single reads and puts at the same member meanwhile, in milliseconds. */
  readonly readMax: number
  readonly putMax: number
  /** CPU time of the member, with that of the single reads and puts. */
  readonly cpuSeconds: number
  readonly elections: number
  readonly residentPeak: number
}

const STREAM_PATH = '/etcdserverpb.KV/RangeStream'
const GATEWAY_PATH = '/v3/kv/range'
const PROBE_TIMEOUT_MS = 30_000
const PROBE_PAUSE_MS = 5
/** How long single requests alone are measured. */
const QUIET_MS = 5_000

/** Everything below the prefix. */
function jobOf(port: number, { prefix }: KeySpace, { over, pace }: Reading): ListJob {
  const key = Buffer.from(prefix, 'latin1')
  const end = Buffer.from(key)
  end[end.length - 1]!++
  if (over === 'gateway') {
    const message = JSON.stringify({ key: key.toString('base64'), range_end: end.toString('base64') })
    return { port, over, path: GATEWAY_PATH, message: Buffer.from(message), pace }
  }
  const field = (tag: number, bytes: Buffer): Buffer => Buffer.concat([Buffer.of(tag, bytes.length), bytes])
  const message = Buffer.concat([field(0x0a, key), field(0x12, end)])
  return { port, over: 'grpc', path: over === 'stream' ? STREAM_PATH : METHOD.range, message, pace }
}

function start(job: ListJob): { readonly result: Promise<ListResult>; readonly worker: Worker } {
  const worker = new Worker(new URL('./listReader.js', import.meta.url), { workerData: job })
  const result = new Promise<ListResult>((resolve, reject) => {
    worker.once('message', resolve)
    worker.once('error', reject)
  })
  // Those in the background end without one.
  result.catch(() => undefined)
  return { result, worker }
}

/** One request after the other until it is stopped; the longest of them. */
export async function probe(
  connection: Http2Connection,
  path: string,
  message: Buffer,
  stopped: () => boolean,
): Promise<{ readonly max: number; readonly failed: number }> {
  let max = 0
  let failed = 0
  while (!stopped()) {
    const begun = performance.now()
    await connection.call(path, message, PROBE_TIMEOUT_MS).catch(() => failed++)
    max = Math.max(max, performance.now() - begun)
    await new Promise(resolve => setTimeout(resolve, PROBE_PAUSE_MS))
  }
  return { max, failed }
}

/** In any Raft group. */
const LEADER_CHANGES = {
  ours: 'kvorum_group_leader_changes_total',
  etcd: 'etcd_server_leader_changes_seen_total',
}

export async function leaderChanges(cluster: Cluster, member: number): Promise<number> {
  const seen = metricMax(await cluster.metrics(member), LEADER_CHANGES[cluster.system])
  return Number.isNaN(seen) ? 0 : seen
}

export async function runTrial(cluster: Cluster, space: KeySpace, trial: Trial): Promise<TrialResult> {
  const leader = await cluster.leader()
  const member = trial.at === 'leader' ? leader : (leader + 1) % cluster.size
  const changes = await leaderChanges(cluster, member)
  const peak = new ResidentPeak(() => [cluster.pid(member)])
  const connections = [await cluster.connect(member), await cluster.connect(member)] as const
  const cpu = cpuSeconds(cluster.pid(member))
  let over = false
  const stopped = (): boolean => over
  const reads = probe(connections[0], METHOD.range, rangeRequest(keyOf(space, 0)), stopped)
  const put = putRequest(Buffer.from('probe'), Buffer.alloc(100))
  const puts = probe(connections[1], METHOD.put, put, stopped)
  const readers = trial.readers.map(reading => ({
    reading,
    ...start(jobOf(cluster.port(member), space, reading)),
  }))
  if (trial.readers.length === 0) await new Promise(resolve => setTimeout(resolve, QUIET_MS))
  const results = await Promise.all(
    readers.filter(({ reading }) => reading.background !== true).map(({ result }) => result),
  )
  over = true
  const [read, written] = await Promise.all([reads, puts])
  for (const connection of connections) connection.close()
  await Promise.all(readers.map(({ worker }) => worker.terminate()))
  return {
    seconds: results.length === 0 ? NaN : Math.max(...results.map(({ ms }) => ms)) / 1_000,
    bytes: results.reduce((sum, { bytes }) => sum + bytes, 0),
    failed:
      results.filter(({ status }) => status !== 0 && status !== 200).length + read.failed + written.failed,
    readMax: read.max,
    putMax: written.max,
    cpuSeconds: cpuSeconds(cluster.pid(member)) - cpu,
    elections: (await leaderChanges(cluster, member)) - changes,
    residentPeak: peak.stop(),
  }
}
