import { parseArgs } from 'node:util'
import { isInstalled, type System } from './cluster.js'
import { Clusters } from './clusters.js'
import { fill } from './fill.js'
import type { Pace } from './listReader.js'
import { runTrial, type Reading, type Trial, type TrialResult } from './listTrials.js'
import { machineLine, versionOf } from './machine.js'
import { positive } from './options.js'
import type { KeySpace } from './requests.js'
import { figure, markdownTable, mebibytes } from './table.js'

/** Large lists on our cluster and on etcd's: how long they take, and what everybody else notices of them. */

const USAGE = `npm run bench:lists -- [options]
  --megabytes N     of one list (200)
  --value-bytes N   (8192; up to 10000)
  --only ours|etcd  one system
  --trials LIST     by commas, parts of their titles; all of them by default
  --shards N        that our cluster begins with (1)
  --directory PATH  where data directories are made (the system's temporary directory)`

const MB = 1_000_000
const FAST: Pace = { kind: 'fast' }
const list: Reading = { over: 'grpc', pace: FAST }
const many = (count: number, reading: Reading): Reading[] => Array.from({ length: count }, () => reading)

const TRIALS: readonly Trial[] = [
  { title: 'single requests alone', at: 'leader', readers: [] },
  { title: 'one list', at: 'leader', readers: [list] },
  { title: 'four lists at once', at: 'leader', readers: many(4, list) },
  { title: 'one list of a follower', at: 'follower', readers: [list] },
  { title: 'one list as JSON', at: 'leader', readers: [{ over: 'gateway', pace: FAST }] },
  {
    title: 'one list by RangeStream',
    at: 'leader',
    readers: [{ over: 'stream', pace: FAST }],
    onlyOurs: true,
  },
  {
    title: 'one list beside four readers of 1 MB/s and four that stopped reading',
    at: 'leader',
    readers: [
      list,
      ...many(4, { over: 'grpc', pace: { kind: 'slow', bytesPerSecond: MB }, background: true }),
      ...many(4, { over: 'grpc', pace: { kind: 'never' }, background: true }),
    ],
  },
  {
    title: 'one list beside four that are cancelled',
    at: 'leader',
    readers: [
      list,
      ...many(4, { over: 'grpc', pace: { kind: 'cancel', afterBytes: 20 * MB }, background: true }),
    ],
  },
]

interface Settings {
  readonly systems: readonly System[]
  readonly trials: readonly Trial[]
  readonly space: KeySpace
  readonly shards: number
  readonly directory: { readonly directory: string } | Record<string, never>
}

function readSettings(): Settings | null {
  const { values } = parseArgs({
    options: {
      megabytes: { type: 'string', default: '200' },
      'value-bytes': { type: 'string', default: '8192' },
      only: { type: 'string' },
      trials: { type: 'string' },
      shards: { type: 'string', default: '1' },
      directory: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return null
  const valueBytes = positive('value-bytes', values['value-bytes'])
  if (valueBytes > 10_000)
    throw new Error('--value-bytes: 128 of them must fit one request, so 10000 at most')
  const keys = Math.ceil((positive('megabytes', values.megabytes) * MB) / valueBytes)
  const wanted = values.trials?.split(',')
  return {
    systems: systemsOf(values.only),
    trials: TRIALS.filter(({ title }) => wanted?.some(part => title.includes(part)) ?? true),
    space: { prefix: 'list/', keys, valueBytes },
    shards: positive('shards', values.shards),
    directory: values.directory === undefined ? {} : { directory: values.directory },
  }
}

function systemsOf(only: string | undefined): readonly System[] {
  if (only !== undefined && only !== 'ours' && only !== 'etcd')
    throw new Error(`--only ${only}: one of ours, etcd`)
  return (['ours', 'etcd'] as const).filter(system => (only ?? system) === system && isInstalled(system))
}

const HEAD = [
  'load',
  'system',
  'seconds',
  'MB/s',
  'CPU s',
  'slowest read ms',
  'slowest put ms',
  'elections',
  'peak RSS MiB',
  'failed',
]

const rowOf = ({ title }: Trial, system: System, result: TrialResult): string[] => [
  title,
  system === 'ours' ? 'kvorum' : 'etcd',
  figure(result.seconds),
  figure(result.bytes / MB / result.seconds),
  figure(result.cpuSeconds),
  figure(result.readMax),
  figure(result.putMax),
  String(result.elections),
  mebibytes(result.residentPeak),
  String(result.failed),
]

/** Turn about, so that what disturbs the machine disturbs both. */
async function measureAll(settings: Settings, clusters: Clusters): Promise<string[][]> {
  const { shards, directory, space } = settings
  const sides = []
  for (const system of settings.systems) {
    process.stderr.write(`filling ${versionOf(system)}\n`)
    const cluster = await clusters.start({ system, nodes: 3, shards, ...directory })
    const connection = await cluster.connect(await cluster.leader())
    await fill(connection, space)
    connection.close()
    sides.push({ system, cluster })
  }
  const rows: string[][] = []
  for (const trial of settings.trials) {
    for (const { system, cluster } of sides) {
      if (trial.onlyOurs === true && system !== 'ours') continue
      const row = rowOf(trial, system, await runTrial(cluster, space, trial))
      process.stderr.write(`${row.join(' | ')}\n`)
      rows.push(row)
    }
  }
  return rows
}

async function main(): Promise<void> {
  const settings = readSettings()
  if (settings === null) {
    console.log(USAGE)
    return
  }
  const clusters = new Clusters()
  try {
    const rows = await measureAll(settings, clusters)
    const { keys, valueBytes } = settings.space
    console.log(
      `${machineLine()}. ${settings.systems.map(versionOf).join(' and ')}, three nodes on this machine with the ` +
        `readers; a list is ${keys} keys with values of ${valueBytes} bytes.\n\n${markdownTable(HEAD, rows)}`,
    )
  } finally {
    await clusters.closeAll()
  }
}

await main()
