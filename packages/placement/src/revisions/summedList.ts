import { ByteWriter, shiftCrc, type Checksum, type Sum } from '@kvorum/model'

export type WriteItem<Item> = (out: ByteWriter, item: Item) => unknown

/**
 * The length and checksum of a list's encoded items. After a change only new items are encoded, and the checksum follows
 * from the old one. Items are immutable, and compared by identity. Checksums are signed here, as V8 stores those without allocating.
 */
export class ListSum<Item> implements Sum {
  length = 0
  crc = 0
  readonly #write: WriteItem<Item>
  readonly #checksum: Checksum
  #items: readonly Item[] = []
  /** One for each item. */
  readonly #parts: Sum[] = []

  constructor(write: WriteItem<Item>, checksum: Checksum) {
    this.#write = write
    this.#checksum = checksum
  }

  get count(): number {
    return this.#items.length
  }

  /** Works for any list. It costs least if items were appended to the last one, or left near its front. */
  follow(items: readonly Item[]): void {
    const before = this.#items
    if (items === before) return
    const most = Math.min(before.length, items.length)
    let head = 0
    while (head < most && before[head] === items[head]) head++
    let tail = 0
    while (head + tail < most && before[before.length - 1 - tail] === items[items.length - 1 - tail]) tail++
    const added = items.slice(head, items.length - tail).map(item => this.#partOf(item, head))
    this.#replace(head, before.length - tail, added)
    this.#items = items
  }

  #partOf(item: Item, from: number): Sum {
    const known = this.#items.indexOf(item, from)
    return known < 0 ? sumOf(item, this.#write, this.#checksum) : this.#parts[known]!
  }

  /** The parts behind `to` need not be looked at: only their length matters. */
  #replace(from: number, to: number, added: readonly Sum[]): void {
    const parts = this.#parts
    const front = from === parts.length ? this.crc : joinCrcs(0, parts, 0, from)
    const change = joinCrcs(front, parts, from, to) ^ joinCrcs(front, added, 0, added.length)
    const rest = to === parts.length ? 0 : this.length - lengthOf(parts, 0, to)
    this.crc ^= shiftCrc(change, rest)
    this.length += lengthOf(added, 0, added.length) - lengthOf(parts, from, to)
    parts.splice(from, to - from, ...added)
  }
}

/** Grows to the largest item, which is about the size of a request. */
const SCRATCH = new ByteWriter()

export function sumOf<Item>(item: Item, write: WriteItem<Item>, checksum: Checksum): Sum {
  write(SCRATCH.clear(), item)
  return { length: SCRATCH.length, crc: SCRATCH.crc(checksum) | 0 }
}

function joinCrcs(front: number, parts: readonly Sum[], from: number, to: number): number {
  let crc = front
  for (let at = from; at < to; at++) crc = shiftCrc(crc, parts[at]!.length) ^ parts[at]!.crc
  return crc
}

function lengthOf(parts: readonly Sum[], from: number, to: number): number {
  let length = 0
  for (let at = from; at < to; at++) length += parts[at]!.length
  return length
}
