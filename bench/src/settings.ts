import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { positive } from './options.js'
import type { KeySpace } from './requests.js'
import { parseRow, type Row } from './rows.js'
import { SIDES, type SideName, type SideOptions } from './sides.js'

/** What `npm run bench` is told, and what it does where it is told nothing. */

const DEFAULT_ROWS = [
  'put:1,put:64,put:256,put:256@leader,put:1000',
  'read:1,read:64,read:256,read:256@leader,read:1000',
  'serializable:256,put@2000',
  'swap:64,list10:64,list100:64,page:64',
].join()

const DEFAULT_PLOT = 'bench.svg'

export const USAGE = `npm run bench -- [options]
  --rows LIST         loads, by commas: put:64 (64 in flight), read@2000 (2000 a second), serializable:64 (reads
                      that a node answers by itself), put:64@leader (sent to the leader only), swap:64
                      (compare-and-swap), list10:64 and list100:64 (ranges), page:64 (10 keys of 1000); default
                      ${DEFAULT_ROWS.replace(/,(?=read:1,|serializable)/g, ',\n                      ')}
  --only SIDE         one of ours, etcd (with the flags that our servers have as well), etcd-defaults (with none)
  --etcd PATH         the etcd to compare with, or its folder; by default the first one on the PATH
  --rounds N          turns of each row on each side; the report has the medians (3)
  --seconds N         measured part of one turn (4)
  --warmup N          seconds before it (1.5)
  --keys N            key space, filled at the start (100000)
  --value-bytes N     (256)
  --nodes N           of each cluster (3)
  --connections N     to each node (2)
  --plot [FILE.svg]   also draws latency against throughput, from 1 to 1000 in flight (${DEFAULT_PLOT})
  --directory PATH    where data directories are made (the system's temporary directory)`

export interface Settings extends SideOptions {
  /** Null: all that are installed. */
  readonly only: SideName | null
  readonly etcd: string | null
  readonly rows: readonly Row[]
  readonly rounds: number
  readonly warmupMs: number
  readonly measureMs: number
  readonly space: KeySpace
  /** Where the drawing goes; null: there is none. */
  readonly plot: string | null
}

/** Null: help was asked for. */
export function readSettings(argv: readonly string[]): Settings | null {
  const option = (value: string) => ({ type: 'string', default: value }) as const
  const { values } = parseArgs({
    args: withPlotFile(argv),
    options: {
      rows: option(DEFAULT_ROWS),
      only: { type: 'string' },
      etcd: { type: 'string' },
      rounds: option('3'),
      seconds: option('4'),
      warmup: option('1.5'),
      keys: option('100000'),
      'value-bytes': option('256'),
      nodes: option('3'),
      connections: option('2'),
      plot: { type: 'string' },
      directory: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return null
  return {
    only: values.only === undefined ? null : sideNamed(values.only),
    etcd: values.etcd ?? null,
    rows: [...new Set(values.rows.split(','))].map(parseRow),
    rounds: count('rounds', values.rounds),
    warmupMs: positive('warmup', values.warmup) * 1_000,
    measureMs: positive('seconds', values.seconds) * 1_000,
    space: {
      prefix: 'bench/',
      keys: count('keys', values.keys),
      valueBytes: count('value-bytes', values['value-bytes']),
    },
    nodes: count('nodes', values.nodes),
    connections: count('connections', values.connections),
    plot: values.plot === undefined ? null : drawable(values.plot),
    directory: values.directory === undefined ? {} : { directory: values.directory },
  }
}

/** `--plot` alone has the default file; parseArgs knows no options whose value may be left out. */
function withPlotFile(argv: readonly string[]): string[] {
  return argv.map((argument, at) => {
    const next = argv[at + 1]
    return argument === '--plot' && (next === undefined || next.startsWith('-'))
      ? `--plot=${DEFAULT_PLOT}`
      : argument
  })
}

/** Asked before the measuring, which takes minutes. */
function drawable(file: string): string {
  const folder = dirname(resolve(file))
  if (!existsSync(folder))
    throw new Error(`--plot ${file}: there is no folder ${folder}; make it, or name another`)
  return file
}

function sideNamed(name: string): SideName {
  if (!Object.hasOwn(SIDES, name))
    throw new Error(`--only ${name}: write one of ${Object.keys(SIDES).join(', ')}`)
  return name as SideName
}

function count(name: string, text: string): number {
  const value = positive(name, text)
  if (!Number.isInteger(value)) throw new Error(`--${name} ${text}: write a whole number`)
  return value
}
