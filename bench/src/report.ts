import type { Measurement } from './measure.js'
import { NOBODY, type ByRole } from './roles.js'
import { rowTitle, type Row } from './rows.js'
import type { SideName } from './sides.js'
import { figure, markdownTable, mebibytes, median } from './table.js'

/** All rounds, by the row's name and the side. */
export type Results = ReadonlyMap<string, ReadonlyMap<SideName, readonly Measurement[]>>

export interface Report {
  /** On what, with what and how it was measured. */
  readonly conditions: string
  readonly sides: readonly { readonly name: SideName; readonly title: string }[]
  readonly rows: readonly Row[]
  readonly results: Results
  /** By side, when all loads are over. */
  readonly memory: ReadonlyMap<SideName, ByRole>
  /** Of our servers, by the row's name. */
  readonly garbage: ReadonlyMap<string, ByRole>
}

/** Above this share of one core the generator itself may be what is measured. */
const GENERATOR_BOUND = 0.85

export function printReport(report: Report): string {
  const parts = [report.conditions, figuresTable(report)]
  const names = report.sides.map(side => side.name)
  if (names.includes('ours') && names.includes('etcd'))
    parts.push('kvorum divided by the faster etcd of each load:', ratioTable(report))
  parts.push(
    'Memory (resident set) after all loads, and the most that a node had until then:',
    memoryTable(report),
  )
  if (report.garbage.size > 0)
    parts.push(
      "What a node of kvorum allocates in V8's heap for each request to the cluster:",
      garbageTable(report),
    )
  return parts.join('\n\n')
}

const roundsOf = ({ results }: Report, row: Row, side: SideName): readonly Measurement[] =>
  results.get(row.name)?.get(side) ?? []

const middle = (rounds: readonly Measurement[], read: (round: Measurement) => number): number =>
  median(rounds.map(read))

function figuresTable(report: Report): string {
  const head = [
    'load',
    'system',
    'requests/s',
    'spread',
    'p50 ms',
    'p99 ms',
    'CPU µs',
    'leader',
    'follower',
    'generator',
    'failed',
  ]
  const lines = report.rows.flatMap(row =>
    report.sides.map(({ name, title }) => {
      const rounds = roundsOf(report, row, name)
      const failed = rounds.reduce((sum, round) => sum + round.failed, 0)
      const shed = rounds.reduce((sum, round) => sum + round.shed, 0)
      const generator = middle(rounds, round => round.generatorCpu)
      return [
        rowTitle(row),
        title,
        figure(middle(rounds, round => round.perSecond)),
        spread(rounds.map(({ perSecond }) => perSecond)),
        figure(middle(rounds, round => round.p50)),
        figure(middle(rounds, round => round.p99)),
        figure(middle(rounds, round => round.cpu.all)),
        figure(middle(rounds, round => round.cpu.leader)),
        figure(middle(rounds, round => round.cpu.follower)),
        `${(generator * 100).toFixed(0)} %${generator > GENERATOR_BOUND ? ' (bound)' : ''}`,
        shed > 0 ? `${failed}, ${shed} not sent` : `${failed}`,
      ]
    }),
  )
  return markdownTable(head, lines)
}

/** Between the slowest round and the fastest, of the median. */
const spread = (rates: readonly number[]): string =>
  `${((100 * (Math.max(...rates) - Math.min(...rates))) / median(rates)).toFixed(0)} %`

const RATIOS: readonly (readonly [title: string, read: (round: Measurement) => number])[] = [
  ['requests/s', round => round.perSecond],
  ['p50', round => round.p50],
  ['p99', round => round.p99],
  ['CPU', round => round.cpu.all],
  ['leader', round => round.cpu.leader],
  ['follower', round => round.cpu.follower],
]

/** So that kvorum never gains from flags that slow etcd down. */
function fasterEtcd(report: Report, row: Row): readonly Measurement[] {
  const [withFlags, defaults] = [roundsOf(report, row, 'etcd'), roundsOf(report, row, 'etcd-defaults')]
  const rate = (rounds: readonly Measurement[]): number => middle(rounds, round => round.perSecond)
  return defaults.length > 0 && rate(defaults) > rate(withFlags) ? defaults : withFlags
}

function ratioTable(report: Report): string {
  const lines = report.rows.map(row => {
    const [ours, etcd] = [roundsOf(report, row, 'ours'), fasterEtcd(report, row)]
    return [rowTitle(row), ...RATIOS.map(([, read]) => figure(middle(ours, read) / middle(etcd, read)))]
  })
  return markdownTable(['load', ...RATIOS.map(([title]) => title)], lines)
}

function memoryTable(report: Report): string {
  const lines = report.sides.map(({ name, title }) => {
    const { leader, follower } = report.memory.get(name) ?? NOBODY
    const rounds = [...report.results.values()].flatMap(bySide => bySide.get(name) ?? [])
    const peaks = rounds.map(round => round.rssPeak)
    return [title, ...[leader, follower, Math.max(leader, ...peaks)].map(mebibytes)]
  })
  return markdownTable(['system', 'leader MiB', 'follower MiB', 'most MiB'], lines)
}

function garbageTable({ rows, garbage }: Report): string {
  const lines = rows.flatMap(row => {
    const bytes = garbage.get(row.name)
    return bytes === undefined ? [] : [[rowTitle(row), wholeBytes(bytes.leader), wholeBytes(bytes.follower)]]
  })
  return markdownTable(['load', 'leader bytes', 'follower bytes'], lines)
}

const wholeBytes = (bytes: number): string => (Number.isNaN(bytes) ? 'n/a' : bytes.toFixed(0))
