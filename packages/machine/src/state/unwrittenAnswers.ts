import type { StoreWrite } from '@kvorum/model'
import type { LateRows } from '../rows/overlay.js'
import type { Machine } from './machine.js'
import { replyRow } from './sessionRows.js'
import type { Session } from './sessions.js'

/** The answers of one session that have no rows yet. Most are acknowledged before they get any. */
export class UnwrittenAnswers implements LateRows {
  readonly #machine: Machine
  readonly #session: Session
  #sequences: number[] = []

  constructor(machine: Machine, session: Session) {
    this.#machine = machine
    this.#session = session
  }

  add(sequence: number): void {
    this.#sequences.push(sequence)
  }

  /** `known`: all sequences below `below` that the session has answers for. Returns those that do have rows. */
  forget(known: readonly number[], below: number): readonly number[] {
    const before = this.#sequences
    this.#sequences = before.filter(sequence => sequence >= below)
    if (before.length - this.#sequences.length === known.length) return []
    const unwritten = new Set(before)
    return known.filter(sequence => !unwritten.has(sequence))
  }

  rows(): StoreWrite[] {
    const session = this.#session
    return this.#sequences.map(sequence =>
      replyRow(this.#machine, session, sequence, session.replies.get(sequence)!),
    )
  }
}
