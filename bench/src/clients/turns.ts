import { median } from '../table.js'
import type { Outcome } from './program.js'

/** One measured stretch of one load with one library. */
export type Turn = Outcome & { readonly nodesCpuMicros: number }

type Field = (turn: Turn) => number

const sum = (turns: readonly Turn[], field: Field): number =>
  turns.reduce((total, turn) => total + field(turn), 0)

const callsOf = (turns: readonly Turn[]): number => sum(turns, turn => turn.calls)

const perCall = (turns: readonly Turn[], field: Field): number =>
  sum(turns, turn => field(turn) * turn.calls) / callsOf(turns)

/** Rates and CPU times are over all turns. LevelDB merges tables in bursts, which a median would count fully or not at all. */
export const COLUMNS: readonly (readonly [string, (turns: readonly Turn[]) => number])[] = [
  ['calls/s', turns => callsOf(turns) / sum(turns, turn => turn.seconds)],
  ['p50 ms', turns => median(turns.map(turn => turn.p50))],
  ['p99 ms', turns => median(turns.map(turn => turn.p99))],
  ['client CPU µs', turns => perCall(turns, turn => turn.cpuMicros)],
  ['nodes CPU µs', turns => perCall(turns, turn => turn.nodesCpuMicros)],
]
