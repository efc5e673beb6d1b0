import {
  toKeyString,
  type Index,
  type KeyRange,
  type KeyValue,
  type Revision,
  type WatchEvent,
} from '@kvorum/model'
import { Places, type Corrections, type Place } from './places.js'

export type LineOrder = 'create' | 'mod'

/** What a read sees. It takes both numbers, because a shard can apply revisions out of order. */
export interface Moment {
  readonly applied: Index
  readonly revision: Revision
}

/** The key's place before and after an entry. Null: the key does not exist. */
interface Change extends Moment {
  readonly key: string
  readonly before: Revision | null
  readonly after: Revision | null
}

/** Kept at least, for reads that are a little behind. */
const RECENT_CHANGES = 128
/** The read that loads a line may be cancelled without notice. After so many walks, another one tries. */
const WALKS_PER_LOAD = 16
/** An estimate for a place or a change, besides its key. */
export const PLACE_BYTES = 80

/**
 * The keys of one range in the order of a revision, such as those who wait for a lock. A line begins by recording changes. A later
 * read loads the keys, and the changes that this read did not see bring them up to date.
 */
export class Line {
  readonly order: LineOrder
  /** Null: not loaded yet. */
  #places: Places | null = null
  /** All changes after `#since`, in the order of the log. */
  readonly #recent: Change[] = []
  #since: Moment
  readonly #start: string
  readonly #end: string | null
  #bytes = 0
  #largestPair = 0
  #walkedKeys = 0
  #walksUntilLoad = 0
  #unreadChanges = 0
  #isBroken = false

  constructor({ start, end }: KeyRange, order: LineOrder, { applied, revision }: Moment) {
    this.order = order
    this.#start = toKeyString(start)
    this.#end = end === null ? null : toKeyString(end)
    this.#since = { applied, revision }
  }

  get bytes(): number {
    return this.#bytes
  }

  /** No key and value that a read can see here have more bytes together. */
  get largestPair(): number {
    return this.#largestPair
  }

  get isLoaded(): boolean {
    return this.#places !== null
  }

  /** It does not match the store, or following its changes costs more than walking its keys would. */
  get isUseless(): boolean {
    const keys = this.#places?.count ?? this.#walkedKeys
    return this.#isBroken || this.#unreadChanges > 2 * RECENT_CHANGES + keys / 2
  }

  covers(key: string): boolean {
    return this.#start <= key && (this.#end === null || key < this.#end)
  }

  /** Whether a read can use the line, possibly after loading it. */
  serves({ applied, revision }: Moment): boolean {
    if (this.#isBroken || applied < this.#since.applied || revision < this.#since.revision) return false
    return this.isLoaded || this.#walksUntilLoad <= 0
  }

  /** A read has walked the range instead. */
  walked(keys: number): void {
    this.#walkedKeys = keys
    this.#walksUntilLoad--
  }

  beginLoad(): void {
    this.#walksUntilLoad = WALKS_PER_LOAD
    this.#unreadChanges = 0
  }

  placeOf(kv: KeyValue): Place {
    return { key: toKeyString(kv.key), revision: this.#admit(kv) }
  }

  /** `places`: of all keys after the entry `applied`, oldest first. */
  endLoad(places: readonly Place[], applied: Index): void {
    if (this.isLoaded) return
    this.#places = new Places(places)
    for (const { key } of places) this.#bytes += PLACE_BYTES + key.length
    for (const change of this.#recent) if (change.applied > applied) this.#move(this.#places, change)
  }

  giveUp(): void {
    this.#isBroken = true
  }

  follow(applied: Index, key: string, { kind, kv, prev }: WatchEvent): void {
    const before = prev === null ? null : this.#admit(prev)
    const after = kind === 'put' ? this.#admit(kv) : null
    const change = { applied, revision: kv.mod, key, before, after }
    this.#recent.push(change)
    this.#bytes += PLACE_BYTES + key.length
    this.#unreadChanges++
    if (this.#places === null) return
    this.#move(this.#places, change)
    if (this.#recent.length > 2 * RECENT_CHANGES) this.#forgetOldChanges()
  }

  /** The places now, and how they differed at the moment. Valid until the next change. Null: the line does not know. */
  at(moment: Moment): { places: Places; corrections: Corrections; count: number } | null {
    const places = this.#places
    if (places === null || !this.serves(moment)) return null
    this.#unreadChanges = 0
    const corrections: Corrections = new Map()
    let count = places.count
    for (const { applied, revision, key, before, after } of this.#recent) {
      if (applied <= moment.applied && revision <= moment.revision) continue
      if (!corrections.has(key)) corrections.set(key, before)
      count += Number(before !== null) - Number(after !== null)
    }
    return { places, corrections, count }
  }

  #admit(kv: KeyValue): Revision {
    this.#largestPair = Math.max(this.#largestPair, kv.key.length + kv.value.length)
    return kv[this.order]
  }

  #move(places: Places, { key, before, after }: Change): void {
    if (before === after || this.#isBroken) return
    if (before !== null) {
      if (!places.remove({ key, revision: before })) this.giveUp()
      this.#bytes -= PLACE_BYTES + key.length
    }
    if (after !== null) {
      places.add({ key, revision: after })
      this.#bytes += PLACE_BYTES + key.length
    }
  }

  #forgetOldChanges(): void {
    for (const { applied, revision, key } of this.#recent.splice(0, this.#recent.length - RECENT_CHANGES)) {
      this.#since = { applied, revision: Math.max(revision, this.#since.revision) }
      this.#bytes -= PLACE_BYTES + key.length
    }
  }
}
