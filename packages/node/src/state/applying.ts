import {
  commandHeader,
  commandLevel,
  decodeShardCommand,
  decodeWork,
  MalformedError,
  plainPut,
  type CommandHeader,
  type Entry,
  type Index,
  type Level,
  type LeaseId,
  type Millis,
  type PlainPut,
  type ShardCommand,
  type Term,
  type TransactionWork,
} from '@kvorum/model'
import type { Machine, Prefetched, Worked } from '@kvorum/machine'
import { decodeMetaCommand, metaCommandLevel, type Ended } from '@kvorum/placement'

/**
 * Committed entries on their way into the state machine.
 *
 *     committed --> prefetch(all) --> fetched --> apply, apply, apply ... --> replies, events, reads
 *                                                         |
 *                                           a long one: hidden --> published --> shown
 */
export interface Applying {
  /** Entries handed out by raft and not applied yet, with what was fetched for each. */
  batch: readonly Pending[]
  at: number
  /** The rows of the entries before this one have been fetched; see fetchWindow.ts. */
  fetchedTo: number
  /** How many that fetch asked for, if they were small; otherwise 0. */
  smallRows: number
  /** The id of that fetch, where it has scans; Infinity: there is none. Its pages are good only with the layers since then. */
  scannedAt: number
  /** The batch's rows, or the rows of a long command, are on their way, or its publication is. */
  waiting: boolean
  /** The long command that the state machine is in; null: it is between two commands, or in a short one. */
  hidden: Hidden | null
  /** When the entry at `at` was taken up: with the first of a batch that is when its rows were asked for. */
  since: Millis
  /** Since when that entry has waited for the shard that it absorbs; null: it does not. */
  lacksRightSince: Millis | null
}

export class Pending {
  readonly entry: Entry
  /** Where it does nothing but put one key; then the rest of it is not decoded before somebody asks. */
  readonly put: PlainPut | null
  prefetched: Prefetched | null = null
  /** The lease that it ended, as it turned out when it was carried out; null: none. */
  endsLease: LeaseId | null = null
  /** The same for the transaction that it committed. */
  commits: Ended | null = null
  /** The frozen shard that it absorbs; null: none. */
  right: Machine | null = null
  #decoded: Decoded | null
  #work: TransactionWork | null = null

  constructor(entry: Entry, put: PlainPut | null, decoded: Decoded | null) {
    this.entry = entry
    this.put = put
    this.#decoded = decoded
  }

  /** Null for what is not a shard's command. */
  get command(): ShardCommand | null {
    return this.#decode().command
  }

  get header(): CommandHeader | null {
    return this.#decode().header
  }

  /** Of a prepare; null for all other entries. */
  get work(): TransactionWork | null {
    const { command } = this
    if (command?.kind === 'prepare') this.#work ??= decodeWork(command.prepare.work)
    return this.#work
  }

  #decode(): Decoded {
    this.#decoded ??= decodedOf(this.entry)
    return this.#decoded
  }
}

interface Decoded {
  readonly command: ShardCommand | null
  readonly header: CommandHeader | null
}

const decodedOf = ({ data }: Entry): Decoded => ({
  command: decodeShardCommand(data),
  header: commandHeader(data),
})

/** As many entries as can be read; `unread` says why the next one cannot. */
export interface Readable {
  readonly batch: readonly Pending[]
  readonly unread: { readonly entry: Entry; readonly problem: string } | null
}

/** What is of no kind known to `knows`, or cannot be decoded, ends the batch: it is never skipped. */
export function readEntries(kind: 'shard' | 'meta', entries: readonly Entry[], knows: Level): Readable {
  const batch: Pending[] = []
  for (const entry of entries) {
    const problem = problemOf(kind, entry, knows)
    if (problem !== null) return { batch, unread: { entry, problem } }
    try {
      batch.push(pendingOf(kind, entry))
    } catch (error) {
      if (!(error instanceof MalformedError)) throw error
      return { batch, unread: { entry, problem: error.message } }
    }
  }
  return { batch, unread: null }
}

function problemOf(kind: 'shard' | 'meta', { kind: entryKind, data }: Entry, knows: Level): string | null {
  if (entryKind !== 'normal') return null
  const level = kind === 'shard' ? commandLevel(data) : metaCommandLevel(data)
  if (level !== null && level <= knows) return null
  return `unknown command kind ${data[1]} (format ${data[0]})`
}

/** What a shard's entry says is decoded once, however many look at it. */
export function pendingOf(kind: 'shard' | 'meta', entry: Entry): Pending {
  if (entry.kind === 'normal' && kind === 'meta') decodeMetaCommand(entry.data)
  if (entry.kind !== 'normal' || kind === 'meta') return new Pending(entry, null, NO_COMMAND)
  const put = plainPut(entry.data)
  return new Pending(entry, put, put === null ? decodedOf(entry) : null)
}

const NO_COMMAND: Decoded = { command: null, header: null }

/** A long command that nobody may see yet (docs/decisions/0007-long-commands.md). */
export interface Hidden {
  readonly index: Index
  /** Committed entries up to here have been searched for its publication. */
  looked: Index
  /** Where the first entry that publishes it stands; 0: not up to `looked`. */
  publishedAt: Index
  /** The term in which this node proposed the publication as leader; 0: in none. */
  proposedIn: Term
  /** Its effects, when all of them have been worked out... */
  worked: Worked | null
  /** ...and since when. */
  workedAt: Millis
}

export const createApplying = (): Applying => ({
  batch: [],
  at: 0,
  fetchedTo: 0,
  smallRows: 0,
  scannedAt: Infinity,
  waiting: false,
  hidden: null,
  since: 0,
  lacksRightSince: null,
})

const NO_BATCH: readonly Pending[] = []

/** A finished batch refers to the layers that it was fetched over. Every idle shard would keep its own in memory, long after their flush. */
export function releaseBatch(applying: Applying): void {
  if (applying.at < applying.batch.length) return
  applying.batch = NO_BATCH
  applying.at = 0
}

/** The state that it was working on is gone. */
export function resetApplying(applying: Applying): void {
  Object.assign(applying, createApplying())
}
