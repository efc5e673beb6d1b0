import type { Millis } from '@kvorum/model'
import type { NodeState, Turn } from '../state/state.js'

/** Done in a later turn, when that time has passed. */
export function after(turn: Turn, ms: Millis, run: (turn: Turn) => void): void {
  const { transactions: duty } = turn.state
  duty.waiting = [...duty.waiting, { due: turn.now + ms, run }]
}

export function runDue(turn: Turn): void {
  const { transactions: duty } = turn.state
  if (!duty.waiting.some(({ due }) => due <= turn.now)) return
  const due = duty.waiting.filter(item => item.due <= turn.now)
  duty.waiting = duty.waiting.filter(item => item.due > turn.now)
  for (const { run } of due) run(turn)
}

export const nextTransactionDue = ({ transactions }: NodeState): Millis =>
  transactions.waiting.reduce((next, { due }) => Math.min(next, due), Infinity)
