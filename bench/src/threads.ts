import { parseArgs } from 'node:util'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import { Http2Connection } from './http2/connection.js'
import { closedLoop } from './load.js'
import { freePorts, HOST } from './loopback.js'
import { machineLine } from './machine.js'
import { positive } from './options.js'
import { cpuSeconds, mainThreadSeconds } from './processes.js'
import { randomPuts, randomReads } from './requests.js'
import { figure, markdownTable, median } from './table.js'

/** What `--connection-thread` takes off the main thread, and what it costs: one member without it and one with it, turn about. */
const USAGE = `npm run bench:threads -- [options]
  --rounds N     turns of each load; the report has the medians (3)
  --seconds N    measured part of one turn (3)`

const SPACE = { prefix: 'key/', keys: 20_000, valueBytes: 256 }
const WARMUP_MS = 1_000
const CONNECT_MS = 30_000
const REQUESTS = { read: randomReads, put: randomPuts }

interface Load {
  readonly kind: keyof typeof REQUESTS
  readonly inFlight: number
  readonly connections: number
  readonly tls: boolean
}

const LOADS: readonly Load[] = [
  { kind: 'read', inFlight: 256, connections: 2, tls: false },
  { kind: 'read', inFlight: 256, connections: 256, tls: false },
  { kind: 'read', inFlight: 256, connections: 256, tls: true },
  { kind: 'put', inFlight: 256, connections: 256, tls: true },
  { kind: 'read', inFlight: 1, connections: 1, tls: false },
]

interface Side {
  readonly cluster: Cluster
  readonly securePort: number
}

/** CPU time is in microseconds per request. */
interface Measured {
  readonly perSecond: number
  readonly p50: number
  readonly mainThread: number
  readonly allThreads: number
}

async function startSide(clusters: Clusters, hasThread: boolean): Promise<Side> {
  const securePort = (await freePorts(1))[0]!
  const flags = ['--auto-tls', `--connection-thread=${hasThread}`]
  const cluster = await clusters.start({ system: 'ours', nodes: 1, flags, securePort })
  const connection = await cluster.connect(0)
  await fill(connection, SPACE)
  connection.close()
  return { cluster, securePort }
}

async function measure({ cluster, securePort }: Side, load: Load, measureMs: number): Promise<Measured> {
  const connections = await Promise.all(
    Array.from({ length: load.connections }, () =>
      Http2Connection.connect(HOST, load.tls ? securePort : cluster.port(0), CONNECT_MS, load.tls),
    ),
  )
  const pid = cluster.pid(0)
  const used = { main: 0, all: 0 }
  const read = (): void => {
    used.main = mainThreadSeconds(pid) - used.main
    used.all = cpuSeconds(pid) - used.all
  }
  const plan = { warmupMs: WARMUP_MS, measureMs, requests: REQUESTS[load.kind](SPACE, 1), connections }
  const { perSecond, p50, ok, failed, firstFailure } = await closedLoop(plan, load.inFlight, {
    begin: read,
    end: read,
  })
  for (const connection of connections) connection.close()
  if (failed > 0) throw new Error(`${failed} requests failed: ${firstFailure}`)
  return { perSecond, p50, mainThread: (used.main / ok) * 1e6, allThreads: (used.all / ok) * 1e6 }
}

async function rowOf(
  sides: readonly Side[],
  load: Load,
  rounds: number,
  measureMs: number,
): Promise<string[]> {
  const results = sides.map((): Measured[] => [])
  for (let round = 0; round < rounds; round++)
    for (const [at, side] of sides.entries()) results[at]!.push(await measure(side, load, measureMs))
  const cell = (column: keyof Measured): string =>
    results.map(side => figure(median(side.map(round => round[column])))).join(' → ')
  const title = `${load.kind}, ${load.inFlight} in flight${load.tls ? ', TLS' : ''}`
  return [
    title,
    `${load.connections}`,
    cell('perSecond'),
    cell('p50'),
    cell('mainThread'),
    cell('allThreads'),
  ]
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '3' },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) console.log(USAGE)
else {
  const [rounds, seconds] = [positive('rounds', values.rounds), positive('seconds', values.seconds)]
  const clusters = new Clusters()
  const sides = [await startSide(clusters, false), await startSide(clusters, true)]
  const rows: string[][] = []
  for (const load of LOADS) rows.push(await rowOf(sides, load, rounds, seconds * 1_000))
  await clusters.closeAll()
  console.log(`${machineLine()}. One member, without → with --connection-thread.\n`)
  console.log(
    markdownTable(['load', 'connections', 'requests/s', 'p50 ms', 'main thread µs', 'all threads µs'], rows),
  )
}
