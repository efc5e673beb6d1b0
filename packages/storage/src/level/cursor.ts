import { compareBytes, EMPTY, equalBytes } from '@kvorum/model'
import { OneAtATime } from '../oneAtATime.js'
import { MARK_KEY } from './mark.js'
import { READ_BYTES_MAX, type Database, type Item, type Snapshot } from './page.js'

/** The public `seek` and `nextv` of an iterator refuse to work once its snapshot is closed. */
interface RawIterator {
  _seek(key: Uint8Array): void
  _nextv(rowsMax: number): Promise<Item[]>
  close(): Promise<void>
}

/** Behind every row but the mark. */
export const END = Buffer.concat([MARK_KEY.subarray(1), Buffer.of(0xfe)])
const SLOW_SEEK_MS = 2
const GAPS_MAX = 256

/** An iterator over the whole store that is used again and again. */
export class Cursor {
  readonly #iterator: RawIterator
  readonly #uses = new OneAtATime()
  readonly #way: Gaps | 'reverse'

  /** `way`: one that goes forwards shares its gaps with the others of its snapshot. */
  constructor(db: Database, snapshot: Snapshot, way: Gaps | 'reverse', gte: Uint8Array = EMPTY) {
    const options = {
      gte,
      lt: MARK_KEY,
      reverse: way === 'reverse',
      snapshot,
      highWaterMarkBytes: READ_BYTES_MAX,
    }
    this.#iterator = db.iterator(options) as unknown as RawIterator
    this.#way = way
  }

  /** One user at a time. Rejects if LevelDB has skipped a block that it could not read, which it tells only at the end of the store. */
  use<Value>(read: (cursor: Cursor) => Promise<Value>): Promise<Value> {
    return this.#uses.run(async () => {
      const value = await read(this)
      this.#iterator._seek(this.#way === 'reverse' ? MARK_KEY : END)
      await this.readOn(1)
      return value
    })
  }

  /** Forwards from the key on, or backwards from the row before it. */
  async readFrom(key: Uint8Array, rowsMax: number): Promise<Item[]> {
    if (this.#way === 'reverse') return this.#readBefore(key, rowsMax)
    while (this.#way.noting !== null) await this.#way.noting
    const begun = performance.now()
    this.#iterator._seek(this.#way.skip(key))
    const isSlow = performance.now() - begun > SLOW_SEEK_MS
    const read = this.readOn(rowsMax)
    if (isSlow)
      this.#way.note(
        key,
        read.then(([first]) => first?.[0] ?? END),
      )
    return read
  }

  /** None at the end of the store. */
  readOn(rowsMax: number): Promise<Item[]> {
    return this.#iterator._nextv(rowsMax)
  }

  close(): Promise<void> {
    return this.#uses.run(() => this.#iterator.close())
  }

  async #readBefore(key: Uint8Array, rowsMax: number): Promise<Item[]> {
    this.#iterator._seek(compareBytes(key, END) < 0 ? key : END)
    const items = await this.readOn(rowsMax)
    if (items.length === 0 || !equalBytes(items[0]![0], key)) return items
    return items.length > 1 ? items.slice(1) : this.readOn(rowsMax)
  }
}

/**
 * Stretches of keys without a row. A seek runs on the main thread, and steps over every deleted row that LevelDB has not merged away
 * yet. After a large delete that is slow, and should not be repeated for each page.
 */
export class Gaps {
  #known: readonly { readonly from: Uint8Array; readonly to: Uint8Array }[] = []
  /** The end of a gap is being read. Other seeks wait for it: they may lead into the same gap. */
  noting: Promise<void> | null = null

  /** Where a seek finds the same row as at `key`. */
  skip(key: Uint8Array): Uint8Array {
    const gap = this.#known.find(({ from, to }) => compareBytes(from, key) <= 0 && compareBytes(key, to) < 0)
    return gap?.to ?? key
  }

  /** `to`: the first key from `from` on. */
  add(from: Uint8Array, to: Uint8Array): void {
    if (equalBytes(from, to)) return
    this.#known = [{ from: Buffer.from(from), to: Buffer.from(to) }, ...this.#known].slice(0, GAPS_MAX)
  }

  /** `add`, once the end is read. */
  note(from: Uint8Array, end: Promise<Uint8Array>): void {
    this.noting = end
      .then(
        to => this.add(from, to),
        () => undefined,
      )
      .finally(() => (this.noting = null))
  }
}
