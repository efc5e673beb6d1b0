import { parseArgs } from 'node:util'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import { closedLoop, openLoop, type LoadPlan, type LoadResult } from './load.js'
import { machineLine } from './machine.js'
import { metricMax } from './metrics.js'
import { positive } from './options.js'
import { ResidentPeak } from './processes.js'
import { randomPuts, type KeySpace } from './requests.js'
import { figure, markdownTable, mebibytes, median } from './table.js'

/** Offers a cluster several times the puts that it can do, and tells what it still gets done. */

const USAGE = `npm run bench:overload -- [options]
  --times LIST   multiples of the best rate that are offered, by commas (2,4)
  --rounds N     (3)
  --seconds N    of each load (8)
  --flags LIST   for every member, by commas`

const SPACE: KeySpace = { prefix: 'overload/', keys: 100_000, valueBytes: 256 }
const CONNECTIONS_PER_MEMBER = 4
/** The best rate is that of one of these. */
const BEARABLE = [256, 1_000]
const CROWD = 20_000
/** More than the members take together: they have to refuse. */
const OUTSTANDING_MAX = 200_000
const WARMUP_MS = 2_000

interface Measured extends LoadResult {
  readonly title: string
  readonly rssPeak: number
  readonly elections: number
}

async function leaderChanges(cluster: Cluster): Promise<number> {
  const texts = await Promise.all(cluster.pids.map((_, index) => cluster.metrics(index)))
  return Math.max(...texts.map(text => metricMax(text, 'etcd_server_leader_changes_seen_total')))
}

async function measure(cluster: Cluster, title: string, load: () => Promise<LoadResult>): Promise<Measured> {
  const before = await leaderChanges(cluster)
  const peak = new ResidentPeak(() => cluster.pids)
  const result = await load().finally(() => peak.stop())
  process.stderr.write(`${title}: ${figure(result.perSecond)} a second ${result.firstFailure}\n`)
  return { ...result, title, rssPeak: peak.stop(), elections: (await leaderChanges(cluster)) - before }
}

/** Each load with its share of the round's best rate. */
async function round(cluster: Cluster, plan: LoadPlan, times: readonly number[]): Promise<Row[]> {
  const rows: Measured[] = []
  for (const inFlight of [...BEARABLE, CROWD])
    rows.push(await measure(cluster, `${inFlight} in flight`, () => closedLoop(plan, inFlight, {})))
  const best = Math.max(...rows.map(({ perSecond }) => perSecond))
  for (const factor of times) {
    const load = (): Promise<LoadResult> => openLoop(plan, factor * best, {}, OUTSTANDING_MAX)
    rows.push(await measure(cluster, `${factor} times the best rate`, load))
  }
  return rows.map(row => ({ ...row, share: row.perSecond / best }))
}

type Row = Measured & { readonly share: number }

function table(rounds: readonly (readonly Row[])[]): string {
  const head = [
    'load',
    'puts/s',
    'of best',
    'refused/s',
    'not sent/s',
    'p50 ms',
    'p99 ms',
    'generator',
    'elections',
    'most MiB',
  ]
  const lines = rounds[0]!.map(({ title }, at) => {
    const rows = rounds.map(each => each[at]!)
    const middle = (of: (row: Row) => number): number => median(rows.map(of))
    return [
      title,
      figure(middle(row => row.perSecond)),
      `${Math.round(100 * middle(row => row.share))} %`,
      middle(row => row.failed / row.seconds).toFixed(0),
      middle(row => row.shed / row.seconds).toFixed(0),
      figure(middle(row => row.p50)),
      figure(middle(row => row.p99)),
      `${Math.round(100 * middle(row => row.generatorCpu))} %`,
      String(rows.reduce((sum, { elections }) => sum + elections, 0)),
      mebibytes(Math.max(...rows.map(({ rssPeak }) => rssPeak))),
    ]
  })
  return markdownTable(head, lines)
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      times: { type: 'string', default: '2,4' },
      rounds: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '8' },
      flags: { type: 'string', default: '' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return console.log(USAGE)
  const times = values.times.split(',').map(text => positive('times', text))
  const [count, seconds] = [positive('rounds', values.rounds), positive('seconds', values.seconds)]
  const clusters = new Clusters()
  try {
    const cluster = await clusters.start({
      system: 'ours',
      nodes: 3,
      flags: values.flags.split(',').filter(Boolean),
    })
    const connections = await Promise.all(
      Array.from({ length: CONNECTIONS_PER_MEMBER * cluster.size }, (_, at) =>
        cluster.connect(at % cluster.size),
      ),
    )
    await fill(connections[0]!, SPACE)
    const plan = {
      warmupMs: WARMUP_MS,
      measureMs: seconds * 1_000,
      requests: randomPuts(SPACE, 1),
      connections,
    }
    const rounds: Row[][] = []
    while (rounds.length < count) rounds.push(await round(cluster, plan, times))
    console.log(`${machineLine()}\n\n${table(rounds)}`)
  } finally {
    await clusters.closeAll()
  }
}

await main()
