import { copyInto, copyPart } from '@kvorum/model'
import { DELETED, holdsAt } from './rowBytes.js'
import {
  FIELDS,
  HASH,
  KEY_BYTES,
  NEXT,
  PAGE_BYTES,
  PLACES_MAX,
  RowPage,
  SIZES,
  sizeFor,
  TOUCHED,
  VALUE_BYTES,
} from './rowPage.js'

/** Some bytes of a buffer. */
export interface Piece {
  readonly bytes: Buffer
  readonly start: number
  readonly end: number
}

export const copyOf = ({ bytes, start, end }: Piece): Buffer => copyPart(bytes, start, end)

/** The pages of one size, and where the next place is looked for. */
interface Room {
  readonly pages: number[]
  /** Places that were given up. */
  free: number[]
  page: number
  place: number
}

/**
 * The newest rows of keys in use, so that these need no fetch: what was written last, and what was read from the store. Each key
 * has one place, which a new row takes over. When all is full, a row leaves that nobody has used since its turn came last.
 */
export class RowCache {
  readonly #pagesMax: number
  readonly #pageBytes: number
  readonly #pages: RowPage[] = []
  readonly #rooms: readonly Room[] = SIZES.map(() => ({ pages: [], free: [], page: 0, place: 0 }))
  /** By hash: a row, counted from 1; 0: none. Of its final size from the first row on: to make a larger one takes too long. */
  #heads = NO_HEADS
  readonly #buckets: number

  constructor(bytesMax: number) {
    this.#pageBytes = Math.min(PAGE_BYTES, bytesMax)
    this.#pagesMax = this.#pageBytes === 0 ? 0 : Math.floor(bytesMax / this.#pageBytes)
    this.#buckets = 2 ** Math.ceil(Math.log2(Math.max(1, bytesMax / ROW_BYTES_USUAL)))
  }

  /** Good until the next row is kept. Null: there is no such row. Undefined: nobody knows. */
  look(bytes: Uint8Array, start: number, end: number, hash: number): Piece | null | undefined {
    const row = this.#find(bytes, start, end, hash)
    if (row < 0) return undefined
    const page = this.#pageOf(row)
    const at = (row % PLACES_MAX) * FIELDS
    page.fields[at + TOUCHED] = 1
    const valueBytes = page.fields[at + VALUE_BYTES]!
    if (valueBytes === DELETED) return null
    const from = (row % PLACES_MAX) * page.placeBytes + end - start
    return { bytes: page.bytes, start: from, end: from + valueBytes }
  }

  /** `value` null: there is no such row. */
  put(key: Uint8Array, value: Uint8Array | null, hash: number): void {
    const row = this.#placeFor(key, 0, key.length, value?.length ?? DELETED, hash)
    if (row < 0) return
    const { bytes, placeBytes } = this.#pageOf(row)
    const valueAt = copyInto(bytes, (row % PLACES_MAX) * placeBytes, key, 0, key.length)
    if (value !== null) bytes.set(value, valueAt)
  }

  /** A row that was written: a key in `bytes`, and its value behind it. A deleted one needs no place if nobody knew it. */
  write(bytes: Buffer, start: number, keyBytes: number, valueBytes: number, hash: number): void {
    if (valueBytes !== DELETED) return this.keep(bytes, start, keyBytes, valueBytes, hash)
    const row = this.#find(bytes, start, start + keyBytes, hash)
    if (row >= 0) this.#pageOf(row).fields[(row % PLACES_MAX) * FIELDS + VALUE_BYTES] = DELETED
  }

  /** The same for any row, also for one that is not there. */
  keep(bytes: Buffer, start: number, keyBytes: number, valueBytes: number, hash: number): void {
    const row = this.#placeFor(bytes, start, keyBytes, valueBytes, hash)
    if (row < 0) return
    const { bytes: into, placeBytes } = this.#pageOf(row)
    copyInto(into, (row % PLACES_MAX) * placeBytes, bytes, start, start + bytesOf(keyBytes, valueBytes))
  }

  /** Takes a place for the key's new row, which the caller then copies there. -1: it is not kept, and the old one is gone. */
  #placeFor(bytes: Uint8Array, start: number, keyBytes: number, valueBytes: number, hash: number): number {
    const size = sizeFor(bytesOf(keyBytes, valueBytes))
    const known = this.#find(bytes, start, start + keyBytes, hash)
    const fits = known >= 0 && this.#pageOf(known).placeBytes === SIZES[size]
    if (known >= 0 && !fits) this.#giveUp(known)
    const row = fits ? known : size < 0 ? -1 : this.#placeOf(size)
    if (row < 0) return row
    const { fields } = this.#pageOf(row)
    const at = (row % PLACES_MAX) * FIELDS
    fields[at + VALUE_BYTES] = valueBytes
    fields[at + TOUCHED] = fits ? 1 : 0
    if (fits) return row
    fields[at + HASH] = hash
    fields[at + KEY_BYTES] = keyBytes
    this.#link(row, fields, at)
    return row
  }

  #pageOf(row: number): RowPage {
    return this.#pages[Math.trunc(row / PLACES_MAX)]!
  }

  #find(bytes: Uint8Array, start: number, end: number, hash: number): number {
    for (let row = this.#heads[hash & (this.#heads.length - 1)]! - 1; row >= 0;) {
      const { fields, placeBytes, bytes: held } = this.#pageOf(row)
      const place = row % PLACES_MAX
      const at = place * FIELDS
      if (
        fields[at + HASH] === hash &&
        fields[at + KEY_BYTES] === end - start &&
        holdsAt(held, place * placeBytes, bytes, start, end)
      )
        return row
      row = fields[at + NEXT]! - 1
    }
    return -1
  }

  #link(row: number, fields: Int32Array, at: number): void {
    if (this.#heads === NO_HEADS) this.#heads = new Int32Array(this.#buckets)
    const bucket = fields[at + HASH]! & (this.#heads.length - 1)
    fields[at + NEXT] = this.#heads[bucket]!
    this.#heads[bucket] = row + 1
  }

  /** Forgets the row; its place is free. */
  #unlink(row: number): void {
    const { fields } = this.#pageOf(row)
    const at = (row % PLACES_MAX) * FIELDS
    const bucket = fields[at + HASH]! & (this.#heads.length - 1)
    const next = fields[at + NEXT]!
    if (this.#heads[bucket] === row + 1) this.#heads[bucket] = next
    else {
      let before = this.#heads[bucket]! - 1
      for (;;) {
        const others = this.#pageOf(before).fields
        const link = (before % PLACES_MAX) * FIELDS + NEXT
        if (others[link] === row + 1) {
          others[link] = next
          break
        }
        before = others[link]! - 1
      }
    }
    fields[at + KEY_BYTES] = 0
  }

  #giveUp(row: number): void {
    this.#unlink(row)
    this.#rooms[SIZES.indexOf(this.#pageOf(row).placeBytes)]!.free.push(row)
  }

  /** A free place, if need be that of another row. -1: a page has none of this size. */
  #placeOf(size: number): number {
    const room = this.#rooms[size]!
    const free = room.free.pop()
    if (free !== undefined) return free
    const last = room.pages.at(-1)
    const page = last === undefined ? undefined : this.#pages[last]!
    if (page !== undefined && page.used < page.places) return this.#take(last!, page)
    if (SIZES[size]! > this.#pageBytes) return -1
    if (this.#pages.length < this.#pagesMax) {
      const bytes = Buffer.allocUnsafeSlow(this.#pageBytes)
      const number = this.#pages.push(new RowPage(bytes, SIZES[size]!)) - 1
      room.pages.push(number)
      return this.#take(number, this.#pages[number]!)
    }
    return room.pages.length === 0 ? this.#pageFrom(room, size) : this.#replace(room, size)
  }

  #take(number: number, page: RowPage): number {
    return number * PLACES_MAX + page.used++
  }

  /** The next row that was not in use lately makes room. After each round the room may grow at the cost of another. */
  #replace(room: Room, size: number): number {
    for (let passed = 0; ; passed++) {
      const number = room.pages[room.page]!
      const { fields, places } = this.#pages[number]!
      const place = room.place++
      if (place === places) {
        const taken = this.#nextPage(room, size)
        if (taken >= 0) return taken
      } else if (fields[place * FIELDS + TOUCHED] === 1 && passed < PASSED_MAX) {
        fields[place * FIELDS + TOUCHED] = 0
      } else {
        const row = number * PLACES_MAX + place
        this.#unlink(row)
        return row
      }
    }
  }

  #nextPage(room: Room, size: number): number {
    room.place = 0
    room.page = (room.page + 1) % room.pages.length
    return room.page === 0 ? this.#pageFrom(room, size) : -1
  }

  /** Takes a page from the room that has most, unless this one has nearly as many. -1: nothing was taken. */
  #pageFrom(room: Room, size: number): number {
    let largest = room
    for (const other of this.#rooms) if (other.pages.length > largest.pages.length) largest = other
    if (largest.pages.length < 2 * room.pages.length || largest === room) return -1
    const number = largest.pages.pop()!
    const old = this.#pages[number]!
    for (let place = 0; place < old.used; place++)
      if (old.fields[place * FIELDS + KEY_BYTES] !== 0) this.#unlink(number * PLACES_MAX + place)
    largest.free = largest.free.filter(row => Math.trunc(row / PLACES_MAX) !== number)
    if (largest.page >= largest.pages.length) largest.page = largest.place = 0
    room.pages.push(number)
    const page = (this.#pages[number] = new RowPage(old.bytes, SIZES[size]!))
    return this.#take(number, page)
  }
}

const bytesOf = (keyBytes: number, valueBytes: number): number =>
  keyBytes + (valueBytes === DELETED ? 0 : valueBytes)

/** Where all rows are in use, one of them leaves after so many looks. */
const PASSED_MAX = 32
/** One bucket, and it is empty. */
const NO_HEADS = new Int32Array(1)
const ROW_BYTES_USUAL = 256
