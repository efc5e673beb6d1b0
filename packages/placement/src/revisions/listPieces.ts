import { ByteWriter } from '@kvorum/model'

/**
 * Encodes a list again after one or two of its items have changed, at a cost that hardly grows with the list. Items are
 * immutable. Neighbours are joined into runs, and a run whose items are unchanged is the same piece as before, so whoever has
 * its checksum can keep that.
 */
interface Run {
  readonly items: readonly object[]
  readonly bytes: Uint8Array
  /** It was made at the end of the list, and takes in what is appended. */
  readonly isOpen: boolean
}

const RUN_ITEMS_MAX = 16
const RUN_BYTES = 2048

const encoded = new WeakMap<object, Uint8Array>()
/** By their first item. */
const runs = new WeakMap<object, Run>()

const SMALL_COUNTS = Array.from({ length: 128 }, (_, count) => Uint8Array.of(count))

type Write<Item> = (out: ByteWriter, item: Item) => unknown

/** Adds the number of items, and then their bytes. */
export function addList<Item extends object>(
  pieces: Uint8Array[],
  items: readonly Item[],
  write: Write<Item>,
): void {
  pieces.push(SMALL_COUNTS[items.length] ?? new ByteWriter(8).varint(items.length).finish())
  for (let at = 0; at < items.length;) {
    const run = keptRun(items, at) ?? newRun(items, at, write)
    pieces.push(run.bytes)
    at += run.items.length
  }
}

function keptRun(items: readonly object[], from: number): Run | null {
  const run = runs.get(items[from]!)
  if (run === undefined || (run.isOpen && from + run.items.length < items.length)) return null
  return run.items.every((item, at) => item === items[from + at]) ? run : null
}

function newRun<Item extends object>(items: readonly Item[], from: number, write: Write<Item>): Run {
  const parts: Uint8Array[] = []
  let length = 0
  let end = from
  do {
    const item = items[end++]!
    // An outdated run would keep its items alive, and they theirs.
    runs.delete(item)
    const part = bytesOf(item, write)
    parts.push(part)
    length += part.length
  } while (
    end < items.length &&
    parts.length < RUN_ITEMS_MAX &&
    length < RUN_BYTES &&
    keptRun(items, end) === null
  )
  const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts, length)
  const run = { items: items.slice(from, end), bytes, isOpen: end === items.length }
  runs.set(items[from]!, run)
  return run
}

function bytesOf<Item extends object>(item: Item, write: Write<Item>): Uint8Array {
  let bytes = encoded.get(item)
  if (bytes === undefined) {
    const out = new ByteWriter()
    write(out, item)
    encoded.set(item, (bytes = out.finish()))
  }
  return bytes
}
