import type { Arguments } from '../arguments.js'
import { fromByteText } from '../byteText.js'
import { runLoad, type LoadResult, type Write } from '../check/load.js'
import { checkFlags, cleanUp, expectEmpty, randomKey, type Size } from '../check/prefix.js'
import { defineClientCommand, type Command } from '../command.js'
import type { Connection } from '../connection.js'
import { BAD_INPUT, DONE, FAILED } from '../exitStatus.js'
import type { FlagValues } from '../flag.js'
import { connectOptions, endpointsOf, type GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import { accepted, rejected } from '../parsed.js'
import { checkData } from './checkData.js'

const NO_PREFIX = '--prefix must not be empty, because the check deletes all keys with this prefix at the end'
const SECONDS = 60
const PATIENCE_MS = 60_000
const KEY_BYTES = 256
const VALUE = new Uint8Array(1024)

interface Rate {
  readonly writesPerSecond: number
  readonly clients: number
}

/** Those of etcdctl, so that its results can be compared. */
const RATES: Readonly<Record<Size, Rate>> = {
  s: { writesPerSecond: 150, clients: 50 },
  m: { writesPerSecond: 1000, clients: 200 },
  l: { writesPerSecond: 8000, clients: 500 },
  xl: { writesPerSecond: 15_000, clients: 1000 },
}

const PERF_FLAGS = checkFlags('perf')
type PerfFlags = FlagValues<typeof PERF_FLAGS>

const perf = defineClientCommand<typeof PERF_FLAGS, PerfFlags>({
  name: 'check perf',
  usage: '[flags]',
  summary: 'Writes at a fixed rate for a minute, and reports whether the cluster keeps up.',
  details: `s: ${RATES.s.writesPerSecond} writes a second, m: ${RATES.m.writesPerSecond}, l: ${RATES.l.writesPerSecond}, xl: ${RATES.xl.writesPerSecond}.`,
  flags: PERF_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }: Arguments<typeof PERF_FLAGS>) =>
    flags.prefix === '' ? rejected(NO_PREFIX) : accepted(flags),
  run: (io, globals, flags) =>
    withPrefix(io, globals, flags, async (connections, prefix) => {
      const { writesPerSecond, clients } = RATES[flags.load]
      io.say(`Writing ${writesPerSecond} keys a second for ${SECONDS} seconds.`)
      let begun = 0
      const result = await runLoad(io, connections, clients, elapsedMs => {
        if (elapsedMs >= SECONDS * 1000) return null
        const waitMs = (begun * 1000) / writesPerSecond - elapsedMs
        if (waitMs > 0) return { waitMs }
        begun++
        return { key: randomKey(prefix, KEY_BYTES), value: VALUE }
      })
      return () => judgePerf(io, result, writesPerSecond)
    }),
})

const SLOWEST_MAX = 0.5
const DEVIATION_MAX = 0.1

function judgePerf(io: Io, result: LoadResult, wanted: number): number {
  const print = (line: string): void => io.write(`${line}\n`)
  const rate = Math.floor(result.writesPerSecond) + 1
  const isFast = result.writesPerSecond / wanted > 0.9
  const isEven = result.slowest <= SLOWEST_MAX
  const isSteady = result.deviation <= DEVIATION_MAX
  const isSound = printErrors(io, result)
  print(isFast ? `PASS: Throughput is ${rate} writes/s` : `FAIL: Throughput too low: ${rate} writes/s`)
  const slowest = `${result.slowest.toFixed(6)}s`
  print(isEven ? `PASS: Slowest request took ${slowest}` : `Slowest request took too long: ${slowest}`)
  const deviation = `${result.deviation.toFixed(6)}s`
  print(isSteady ? `PASS: Stddev is ${deviation}` : `Stddev too high: ${deviation}`)
  const passes = isFast && isEven && isSteady && isSound
  print(passes ? 'PASS' : 'FAIL')
  return passes ? DONE : FAILED
}

function printErrors(io: Io, { errors }: LoadResult): boolean {
  if (errors.size > 0) io.write('FAIL: too many errors\n')
  for (const [text, count] of errors) io.write(`FAIL: ERROR(${text}) -> ${count}\n`)
  return errors.size === 0
}

interface Amount {
  readonly keys: number
  readonly clients: number
}

const AMOUNTS: Readonly<Record<Size, Amount>> = {
  s: { keys: 10_000, clients: 50 },
  m: { keys: 100_000, clients: 200 },
  l: { keys: 1_000_000, clients: 500 },
  xl: { keys: 3_000_000, clients: 1000 },
}
const HALF_BYTES = 512

const SCALE_FLAGS = checkFlags('datascale')
type ScaleFlags = FlagValues<typeof SCALE_FLAGS>

const datascale = defineClientCommand<typeof SCALE_FLAGS, ScaleFlags>({
  name: 'check datascale',
  usage: '[flags]',
  summary: 'Writes many keys, and reports how much memory the first endpoint uses for them.',
  details: `s: ${AMOUNTS.s.keys} keys of 1 KiB, m: ${AMOUNTS.m.keys}, l: ${AMOUNTS.l.keys}, xl: ${AMOUNTS.xl.keys}.`,
  flags: SCALE_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }: Arguments<typeof SCALE_FLAGS>) =>
    flags.prefix === '' ? rejected(NO_PREFIX) : accepted(flags),
  run: (io, globals, flags) =>
    withPrefix(io, globals, flags, async (connections, prefix) => {
      const { keys, clients } = AMOUNTS[flags.load]
      const before = await residentBytes(io, globals)
      io.write(
        `Start data scale check for work load [${keys} key-value pairs, ${2 * HALF_BYTES} bytes per key-value, ` +
          `${clients} concurrent clients].\n`,
      )
      let begun = 0
      const value = new Uint8Array(HALF_BYTES)
      const next = (): Write | null => (begun++ < keys ? { key: randomKey(prefix, HALF_BYTES), value } : null)
      const result = await runLoad(io, connections, clients, next)
      const megabytes = ((await residentBytes(io, globals)) - before) / (1024 * 1024)
      return () => {
        if (!printErrors(io, result)) return FAILED
        io.write(`PASS: Approximate system memory used : ${megabytes.toFixed(2)} MB.\n`)
        return DONE
      }
    }),
})

/** Runs between a look whether nobody uses the prefix and the deletion of what was written; then says what was found. */
async function withPrefix(
  io: Io,
  globals: GlobalValues,
  flags: PerfFlags | ScaleFlags,
  run: (connections: readonly Connection[], prefix: Uint8Array) => Promise<() => number>,
): Promise<number> {
  const patient = { ...globals, 'command-timeout': Math.max(globals['command-timeout'], PATIENCE_MS) }
  const connections: Connection[] = []
  try {
    for (const endpoint of endpointsOf(globals))
      connections.push(await io.connect(connectOptions(patient, [endpoint])))
    const prefix = fromByteText(flags.prefix)
    const taken = await expectEmpty(connections[0]!, prefix, flags.prefix)
    if (taken !== null) {
      io.say(`Error: ${taken}`)
      return BAD_INPUT
    }
    const judge = await run(connections, prefix)
    await cleanUp(connections, prefix, flags)
    return judge()
  } finally {
    for (const connection of connections) await connection.close()
  }
}

const RESIDENT = /^process_resident_memory_bytes (\S+)$/m

async function residentBytes(io: Io, globals: GlobalValues): Promise<number> {
  const [endpoint] = endpointsOf(globals)
  const found = RESIDENT.exec(await io.readMetrics(endpoint!, connectOptions(globals)))
  if (found === null) throw new Error(`the metrics of ${endpoint} do not contain its memory usage`)
  return Number(found[1])
}

export const checkCommands: readonly Command[] = [perf, datascale, checkData]
