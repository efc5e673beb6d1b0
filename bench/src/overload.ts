import { parseArgs } from 'node:util'
import type { Cluster } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import { closedLoop, openLoop, type LoadPlan, type LoadResult, type Pace } from './load.js'
import { machineLine } from './machine.js'
import { metricMax } from './metrics.js'
import { positive } from './options.js'
import { ResidentPeak } from './processes.js'
import { randomPuts, type KeySpace } from './requests.js'
import { figure, markdownTable, mebibytes, median } from './table.js'

/** Offers a cluster several times the puts that it can do, and tells what it still gets done. */

const USAGE = `npm run bench:overload -- [options]
  --times LIST   multiples of the best rate that are offered, by commas (2,4)
  --rounds N     (4)
  --seconds N    of each load (15)
  --flags LIST   for every member, by commas`

const SPACE: KeySpace = { prefix: 'overload/', keys: 100_000, valueBytes: 256 }
const CONNECTIONS_PER_MEMBER = 4
/** The best rate is that of one of these. */
const BEARABLE = [256, 1_000]
const CROWD = 20_000
/**
 * More may be outstanding than the members take together: they have to refuse. The generator shares their cores, and with a write
 * to every connection in every millisecond it would take a sixth of them.
 */
const FLOOD: Pace = { everyMs: 10, outstandingMax: 200_000 }
const WARMUP_MS = 2_000

interface Measured extends LoadResult {
  readonly title: string
  readonly rssPeak: number
  readonly elections: number
}

async function leaderChanges(cluster: Cluster): Promise<number> {
  const texts = await Promise.all(cluster.pids.map((_, index) => cluster.metrics(index)))
  return Math.max(...texts.map(text => metricMax(text, 'kvorum_group_leader_changes_total')))
}

async function measure(cluster: Cluster, title: string, load: () => Promise<LoadResult>): Promise<Measured> {
  const before = await leaderChanges(cluster)
  const peak = new ResidentPeak(() => cluster.pids)
  const result = await load().finally(() => peak.stop())
  process.stderr.write(`${title}: ${figure(result.perSecond)} a second ${result.firstFailure}\n`)
  return { ...result, title, rssPeak: peak.stop(), elections: (await leaderChanges(cluster)) - before }
}

/** The loads take turns, so that the store's compactions and the machine's moods fall on all of them alike. */
async function round(
  cluster: Cluster,
  plan: LoadPlan,
  times: readonly number[],
  earlier: readonly Measured[],
): Promise<Measured[]> {
  const rows: Measured[] = []
  const closed = async (inFlight: number): Promise<void> => {
    rows.push(await measure(cluster, inFlightTitle(inFlight), () => closedLoop(plan, inFlight, {})))
  }
  for (const inFlight of BEARABLE) await closed(inFlight)
  const best = bestRate([...earlier, ...rows])
  for (const factor of times) {
    const load = (): Promise<LoadResult> => openLoop(plan, factor * best, {}, FLOOD)
    rows.push(await measure(cluster, `${factor} times the best rate`, load))
  }
  await closed(CROWD)
  return rows
}

const inFlightTitle = (inFlight: number): string => `${inFlight} in flight`

const titled = (rows: readonly Measured[], title: string): Measured[] =>
  rows.filter(row => row.title === title)

const sum = (rows: readonly Measured[], of: (row: Measured) => number): number =>
  rows.reduce((total, row) => total + of(row), 0)

/** Over all rounds: the best of single rounds would be the luckiest one. */
const rate = (rows: readonly Measured[], of: (row: Measured) => number): number =>
  sum(rows, of) / sum(rows, row => row.seconds)

const bestRate = (rows: readonly Measured[]): number =>
  Math.max(...BEARABLE.map(inFlight => rate(titled(rows, inFlightTitle(inFlight)), row => row.ok)))

function table(all: readonly Measured[]): string {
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
  const lines = [...new Set(all.map(({ title }) => title))].map(title => {
    const rows = titled(all, title)
    const middle = (of: (row: Measured) => number): number => median(rows.map(of))
    const puts = rate(rows, row => row.ok)
    return [
      title,
      figure(puts),
      `${Math.round((100 * puts) / bestRate(all))} %`,
      rate(rows, row => row.failed).toFixed(0),
      rate(rows, row => row.shed).toFixed(0),
      figure(middle(row => row.p50)),
      figure(middle(row => row.p99)),
      `${Math.round(100 * middle(row => row.generatorCpu))} %`,
      String(sum(rows, row => row.elections)),
      mebibytes(Math.max(...rows.map(({ rssPeak }) => rssPeak))),
    ]
  })
  return markdownTable(head, lines)
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      times: { type: 'string', default: '2,4' },
      rounds: { type: 'string', default: '4' },
      seconds: { type: 'string', default: '15' },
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
    // Until the members' code is compiled, they are slower than their best.
    await closedLoop(plan, BEARABLE.at(-1)!, {})
    const rows: Measured[] = []
    for (let done = 0; done < count; done++) rows.push(...(await round(cluster, plan, times, rows)))
    console.log(`${machineLine()}\n\n${table(rows)}`)
  } finally {
    await clusters.closeAll()
  }
}

await main()
