import { compareBytes, concatBytes, equalBytes, fromUtf8, prefixEnd, utf8 } from '@kvorum/model'
import type { Entry } from '../entry.js'
import { invalid, KvorumError } from '../error.js'
import { requestKeys, type Bytes, type Keys } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { linkSignals } from '../linkedSignal.js'
import { shown } from '../numbers.js'
import { oneOf } from '../operations.js'
import { checkNames } from '../optionNames.js'
import { compare, op } from '../txn.js'
import type { WatchBatch, WatchEvent } from '../watch.js'
import { takeLock, type Lock, type LockOptions } from './lock.js'
import { again, folderOf, leave } from './place.js'
import { isOutage, outlast, UNTIL_ANSWERED } from './untilAnswered.js'
import { untilClosed } from './untilClosed.js'

export interface ChangeStreamOptions {
  /**
   * How a new stream starts: `keys` delivers all existing keys first, and `now` starts with the next change. Default:
   * `keys`. A stream with `only: 'delete'` always starts with the next change.
   */
  readonly begin?: 'keys' | 'now'
  /**
   * Deliver only puts or only deletes; the server filters out the rest. If the history it needs has been compacted, a
   * stream of deletes rejects with ERR_KV_COMPACTED until you call `moveTo`.
   */
  readonly only?: 'put' | 'delete'
  /** Seconds until another process can take over if this one crashes or loses its connection. Default: 10. */
  readonly ttl?: number
  /** Ends the stream; the iterator then rejects with the signal's reason. */
  readonly signal?: AbortSignal
}

/**
 * A watch that saves its position in the store. After the program or a server restarts, it resumes after the last batch
 * that was marked `done`. Every change is delivered at least once and in order. One process reads at a time; the others
 * wait to take over. After an outage longer than its `ttl`, the iterator rejects with ERR_KV_LEASE_LOST; iterate again
 * to resume.
 *
 * A stream skips its own keys, but not those of other streams. Two streams that follow each other's keys, as with
 * `{ all: true }`, deliver each other's saved positions without end. Give them names outside the keys that they follow.
 *
 *     <name>/consumer/<lease>   the lock held by the current reader
 *     <name>/position           the revision up to which all changes are done
 */
export class ChangeStream implements AsyncIterable<ChangeBatch> {
  readonly #db: Keyspace
  readonly #folder: Uint8Array
  readonly #name: Uint8Array
  readonly #position: Uint8Array
  readonly #keys: Keys
  readonly #options: ChangeStreamOptions
  readonly #closing: AbortSignal

  /** @internal */
  constructor(db: Keyspace, name: Bytes, keys: Keys, options: ChangeStreamOptions, closing: AbortSignal) {
    checkNames('changeStream', options)
    if (options.begin !== undefined) oneOf('begin', BEGINNINGS, options.begin)
    const folder = folderOf('the name of a change stream', name)
    this.#db = db
    this.#folder = folder
    this.#name = concatBytes(folder, utf8('consumer'))
    this.#position = concatBytes(folder, utf8('position'))
    this.#keys = keys
    this.#options = options
    this.#closing = closing
  }

  /** Returns the revision up to which all changes are done, or null if no position has been saved yet. */
  async position(): Promise<number | null> {
    const entry = await this.#db.get(this.#position)
    return entry === null ? null : revisionIn(entry)
  }

  /**
   * Makes the next reader start after `revision`, or start as a new stream if it is null. If the stream is being read,
   * waits until the reader stops, so do not await this inside the loop.
   */
  async moveTo(revision: number | null): Promise<void> {
    // It would replace the saved position with one that no reader accepts.
    if (revision !== null && !(/^\d+$/.test(String(revision)) && Number.isSafeInteger(Number(revision))))
      throw invalid(`moveTo needs a revision or null, not ${shown(revision)}`)
    const { signal } = this.#options
    const lock = await takeLock(this.#db, this.#name, lockOptions(this.#options))
    try {
      const db = this.#db.fenced(lock)
      if (revision === null) await again(this.#db, () => db.delete(this.#position), signal)
      else await this.#save(lock, revision, lock.signal)
    } finally {
      await lock.release()
    }
  }

  [Symbol.asyncIterator](): AsyncGenerator<ChangeBatch, void, undefined> {
    return untilClosed(this.#closing, this.#read())
  }

  async *#read(): AsyncGenerator<ChangeBatch, void, undefined> {
    if (areAllIn(this.#folder, this.#keys))
      throw invalid(
        `the change stream would deliver nothing, because it skips the keys under its name (${fromUtf8(this.#folder)}); ` +
          'give it a name outside the keys that it follows',
      )
    const lock = await takeLock(this.#db, this.#name, lockOptions(this.#options))
    const { signal, unlink } = linkSignals(this.#options.signal, lock.signal)
    const reading: Reading = {
      lock,
      signal,
      isOver: false,
      handedOut: 0,
      marked: 0,
      done: 0,
      savedAt: 0,
      saving: Promise.resolve(),
    }
    try {
      const call = { signal, ...UNTIL_ANSWERED }
      const { entries, revision } = await this.#db.range(this.#position, call)
      let done = entries[0] === undefined ? null : revisionIn(entries[0])
      if (done === null && (this.#options.begin === 'now' || this.#options.only === 'delete')) {
        done = revision
        // From here on nothing is left out, even if this process ends before the first change.
        reading.savedAt = await outlast(this.#db, () => this.#save(lock, revision, signal), signal)
      }
      for (;;) {
        try {
          done ??= yield* this.#existing(reading)
          yield* this.#changes(reading, done + 1)
          return
        } catch (error) {
          if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_COMPACTED') throw error
          // The keys that are left do not make up for the deletes that are gone.
          if (this.#options.only === 'delete') throw error
          done = null
        }
      }
    } finally {
      reading.isOver = true
      await reading.saving
      unlink()
      if (signal.aborted) await leave(this.#db, lock.release())
      else await lock.release().catch(() => undefined)
    }
  }

  /** Lists the current keys. Only the last batch counts as done: a reader that stops earlier gets them all again. */
  async *#existing(reading: Reading): AsyncGenerator<ChangeBatch, number, undefined> {
    const call = { signal: reading.signal, ...UNTIL_ANSWERED }
    const { revision } = await this.#db.range(this.#position, call)
    if (revision < Math.max(reading.handedOut, reading.marked)) await forgetPositions(reading)
    let events: WatchEvent[] = []
    for await (const entry of this.#db.entries(this.#keys, { revision, ...call })) {
      if (this.#isOwn(entry)) continue
      if (events.length === BATCH_EVENTS) {
        yield this.#batch(reading, { revision, events }, 'keys')
        events = []
      }
      events.push({ kind: 'put', revision: entry.modRevision, entry, previous: null })
    }
    yield this.#batch(reading, { revision, events }, 'lastKeys')
    return revision
  }

  async *#changes(reading: Reading, from: number): AsyncGenerator<ChangeBatch, void, undefined> {
    const { only } = this.#options
    const options = {
      from,
      signal: reading.signal,
      progress: true,
      ...(only === undefined ? {} : { only }),
    }
    for await (const { revision, events } of this.#db.watch(this.#keys, options).batches()) {
      // Otherwise a stream of all keys would keep delivering its own writes.
      const others = events.filter(({ entry }) => !this.#isOwn(entry))
      // The position of a quiet stream must advance too, because other keys change and the history is compacted.
      const isQuiet = events.length === 0 && reading.done >= reading.handedOut
      if (isQuiet && revision !== reading.savedAt) await this.#done(reading, revision)
      if (others.length > 0) yield this.#batch(reading, { revision, events: others }, 'changes')
    }
  }

  #batch(reading: Reading, batch: WatchBatch, kind: ChangeBatch['kind']): ChangeBatch {
    // The batch may have been buffered since before the lock was lost, and another process may be reading by now.
    reading.signal.throwIfAborted()
    reading.handedOut = batch.revision
    // A batch is ahead of `handedOut` only if the cluster has gone back since.
    return new ChangeBatch(batch, kind, () =>
      kind === 'keys' || batch.revision > reading.handedOut
        ? Promise.resolve()
        : this.#done(reading, batch.revision),
    )
  }

  /** Saves one position at a time: concurrent writes could be applied in any order, and move it back. */
  #done(reading: Reading, revision: number): Promise<void> {
    reading.marked = Math.max(reading.marked, revision)
    const { lock, signal } = reading
    // A program that is shutting down may still finish its batches. That ends the retries, but not the attempt under way.
    const willPass = (error: unknown): boolean => !reading.isOver && !signal.aborted && isOutage(error)
    const saved = reading.saving.then(async () => {
      if (revision <= reading.done) return
      const { marked, savedAt } = reading
      reading.savedAt = await outlast(
        this.#db,
        () => this.#save(lock, marked, lock.signal, savedAt),
        lock.signal,
        willPass,
      )
      reading.done = marked
    })
    reading.saving = saved.catch(() => undefined)
    return saved
  }

  #isOwn({ key }: Entry): boolean {
    return Buffer.compare(key.subarray(0, this.#folder.length), this.#folder) === 0
  }

  /**
   * Returns the revision of that write. It compares the last change, so that an attempt that arrives late cannot undo a newer
   * position. `savedAt`: the revision of the last save under this lock, if there was one.
   */
  #save(lock: Lock, revision: number, signal: AbortSignal, savedAt = 0): Promise<number> {
    const db = this.#db.fenced(lock)
    const success = [op.put(this.#position, String(revision))]
    const write = async (seen: number): Promise<number> => {
      const compares = [compare.mod({ key: this.#position }, '<', seen + 1)]
      const result = await db.txn({ compares, success }, { signal })
      return result.succeeded ? result.revision : write(result.revision)
    }
    return again(this.#db, () => write(Math.max(savedAt, lock.revision)), signal)
  }
}

/** One reader's progress through the stream. */
interface Reading {
  readonly lock: Lock
  readonly signal: AbortSignal
  /** Its loop has ended. */
  isOver: boolean
  /** The revision of the last batch that it got. */
  handedOut: number
  /** The highest revision that was marked as done, and the highest that has been saved. */
  marked: number
  done: number
  /** The revision of the last save. Progress up to there is not worth another, or an idle store would never come to rest. */
  savedAt: number
  /** Resolves when all saves so far have finished or failed. */
  saving: Promise<void>
}

/** The cluster has gone back to an earlier revision. Positions from before would keep the lower ones from being saved. */
async function forgetPositions(reading: Reading): Promise<void> {
  reading.handedOut = 0
  await reading.saving
  reading.marked = reading.done = 0
}

const BEGINNINGS = { keys: 0, now: 1 } as const
const BATCH_EVENTS = 1_000

/** The changes of one revision, or one page of the existing keys. */
export class ChangeBatch implements WatchBatch {
  readonly revision: number
  readonly events: readonly WatchEvent[]
  /**
   * `changes`: the events of one revision. `keys`: one page of a full listing of the current keys, which is sent when
   * the stream is new or its history was compacted. `lastKeys`: the final page of that listing. Any key that was not in
   * the listing has been deleted. All pages of a listing have the same `revision`. If it changes, a compaction has made the
   * listing start over.
   */
  readonly kind: 'changes' | 'keys' | 'lastKeys'
  readonly #done: () => Promise<void>

  /** @internal */
  constructor({ revision, events }: WatchBatch, kind: ChangeBatch['kind'], done: () => Promise<void>) {
    this.revision = revision
    this.events = events
    this.kind = kind
    this.#done = done
  }

  /**
   * Marks this batch and all earlier ones as processed, so that they are not delivered again. Has no effect on a `keys`
   * batch: a listing counts as processed only with its `lastKeys` batch. During an outage it keeps trying, until the loop
   * ends or the stream's signal is aborted. Rejects with ERR_KV_LOCK_LOST or ERR_KV_LEASE_LOST if another process may have taken over.
   */
  done(): Promise<void> {
    return this.#done()
  }
}

function areAllIn(folder: Uint8Array, keys: Keys): boolean {
  const { key, range_end: end } = requestKeys(keys)
  if (!equalBytes(key.subarray(0, folder.length), folder)) return false
  // An empty end means one key. A zero byte, which is before the start, means no end.
  return end.length === 0 || (compareBytes(key, end) < 0 && compareBytes(end, prefixEnd(folder)!) <= 0)
}

function revisionIn(entry: Entry): number {
  const revision = Number(fromUtf8(entry.value))
  if (Number.isSafeInteger(revision) && revision >= 0) return revision
  throw invalid(`the key ${entry.name} does not hold a change stream's position`)
}

const lockOptions = ({ ttl, signal }: ChangeStreamOptions): LockOptions => ({
  ...(ttl === undefined ? {} : { ttl }),
  ...(signal === undefined ? {} : { signal }),
})
