import { writeFileSync } from 'node:fs'
import { isInstalled } from './cluster.js'
import { Clusters } from './clusters.js'
import { useEtcd } from './etcd.js'
import { machineLine, versionOf } from './machine.js'
import { measureGarbage, measureMemory, measureRow, type Measurement } from './measure.js'
import { drawPanels } from './plot/drawing.js'
import { isDrawn, panelsOf, SWEEP_ROWS } from './plot/sweep.js'
import { printReport, type Report, type Results } from './report.js'
import type { ByRole } from './roles.js'
import { rowTitle, type Row } from './rows.js'
import { readSettings, USAGE, type Settings } from './settings.js'
import { settle } from './settle.js'
import { Side, SIDES, sideTitle, type SideName } from './sides.js'

/**
 * The same loads on our cluster and on etcd's, turn about, so that what disturbs the machine disturbs both.
 * The report goes to stdout as Markdown, progress to stderr.
 */

const GARBAGE_MS = 2_000

const progress = (text: string): void => {
  process.stderr.write(`${text}\n`)
}

function chooseSides({ only }: Settings): readonly SideName[] {
  const isThere = (name: SideName): boolean => isInstalled(SIDES[name].system)
  if (only !== null) {
    if (isThere(only)) return [only]
    throw new Error(
      only === 'ours'
        ? 'kvorum is not built; run npm run build'
        : 'etcd is not installed (Debian: etcd-server), and --etcd names none',
    )
  }
  const names = (Object.keys(SIDES) as SideName[]).filter(isThere)
  if (!names.includes('etcd')) progress('etcd is not installed (Debian: etcd-server); measuring only ours')
  return names
}

async function startAll(names: readonly SideName[], settings: Settings, clusters: Clusters): Promise<Side[]> {
  const sides: Side[] = []
  for (const name of names) {
    progress(`starting ${sideTitle(name)}`)
    sides.push(await Side.start(clusters, name, settings))
  }
  return sides
}

/**
 * Every load once in each round, so that none has only the first seconds of our servers, whose code is compiled while it
 * runs, and a disturbance of the machine does not meet all rounds of one load.
 */
async function measureRounds(
  rows: readonly Row[],
  sides: readonly Side[],
  settings: Settings,
): Promise<Results> {
  const results = new Map(
    rows.map(row => [row.name, new Map(sides.map(({ name }) => [name, [] as Measurement[]]))]),
  )
  const pids = sides.flatMap(({ cluster }) => cluster.pids)
  for (let round = 1; round <= settings.rounds; round++)
    for (const row of rows)
      for (const side of sides) {
        await settle(pids)
        const measured = await measureRow(row, side, { ...settings, seed: round })
        results.get(row.name)!.get(side.name)!.push(measured)
        progress(
          `round ${round}, ${rowTitle(row)}, ${side.name}: ${measured.perSecond.toFixed(0)}/s, ` +
            `p99 ${measured.p99.toFixed(1)} ms, failed ${measured.failed} ${measured.firstFailure}`,
        )
      }
  return results
}

/** After the timed rounds, because a collection takes longer while it is counted. */
async function measureAllGarbage(side: Side, settings: Settings): Promise<Map<string, ByRole>> {
  const garbage = new Map<string, ByRole>()
  const measureMs = Math.min(settings.measureMs, GARBAGE_MS)
  for (const row of settings.rows) {
    const bytes = await measureGarbage(row, side, { ...settings, measureMs, seed: 1 })
    garbage.set(row.name, bytes)
    progress(
      `${rowTitle(row)}, garbage: leader ${bytes.leader.toFixed(0)}, follower ${bytes.follower.toFixed(0)}`,
    )
  }
  return garbage
}

function conditionsOf(
  { nodes, space, connections, rounds, measureMs }: Settings,
  names: readonly SideName[],
): string {
  const versions = [...new Set(names.map(name => versionOf(SIDES[name].system)))]
  return (
    `${machineLine()}. ${versions.join(' and ')}, ${nodes} ${nodes === 1 ? 'node' : 'nodes'} each on this machine with the generator; ` +
    `${space.keys} keys, values of ${space.valueBytes} bytes, ${connections} connections to each node, ` +
    `medians of ${rounds} alternating rounds of ${measureMs / 1_000} s. CPU time is that of one request: of all nodes ` +
    'together, of the leader, and of a follower.'
  )
}

async function measureAll(settings: Settings, clusters: Clusters): Promise<Report> {
  const names = chooseSides(settings)
  const sides = await startAll(names, settings, clusters)
  const isInTable = (row: Row): boolean => settings.rows.some(({ name }) => name === row.name)
  const others = settings.plot === null ? [] : SWEEP_ROWS.filter(row => !isInTable(row))
  const results = await measureRounds([...settings.rows, ...others], sides, settings)
  const memory = new Map<SideName, ByRole>()
  for (const side of sides) memory.set(side.name, await measureMemory(side))
  if (settings.plot !== null) {
    const drawn = sides.filter(({ name }) => isDrawn(name, names))
    writeFileSync(settings.plot, drawPanels(panelsOf(drawn.map(titled), results)))
    progress(`drawn: ${settings.plot}`)
  }
  const ours = sides.find(({ name }) => name === 'ours')
  const garbage = ours === undefined ? new Map<string, ByRole>() : await measureAllGarbage(ours, settings)
  const conditions = conditionsOf(settings, names)
  return { conditions, sides: sides.map(titled), rows: settings.rows, results, memory, garbage }
}

const titled = ({ name }: Side) => ({ name, title: sideTitle(name) })

/** Null: there is nothing to measure, and why was said. What is wrong with the options needs no stack. */
function settingsOrWords(): Settings | null {
  try {
    const settings = readSettings(process.argv.slice(2))
    if (settings === null) console.log(USAGE)
    else if (settings.etcd !== null) useEtcd(settings.etcd)
    return settings
  } catch (error) {
    progress(`npm run bench: ${error instanceof Error ? error.message : String(error)}`)
    process.exitCode = 2
    return null
  }
}

async function main(): Promise<void> {
  const settings = settingsOrWords()
  if (settings === null) return
  const clusters = new Clusters()
  try {
    console.log(printReport(await measureAll(settings, clusters)))
  } finally {
    await clusters.closeAll()
  }
}

await main()
