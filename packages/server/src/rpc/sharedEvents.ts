import type { KeyValue, WatchEvent } from '@kvorum/model'
import { encodeEvents } from '@kvorum/protocol'

/**
 * Events that go to many watchers in one turn are encoded once. A value of 1 MiB would otherwise take a gigabyte until a thousand
 * watchers have received it.
 */
interface Encoded {
  readonly events: readonly WatchEvent[]
  readonly bytes: Uint8Array
}

/** Watchers see one revision differently, by their ranges and options. Without a limit, the search would take quadratic time. */
const VARIANTS_MAX = 8

/** By the first key version. Emptied after the turn. */
const encoded = new Map<KeyValue, Encoded[]>()

/** `events` must not be empty. The result must not be changed. */
export function encodeShared(events: readonly WatchEvent[]): Uint8Array {
  const { kv } = events[0]!
  const variants = encoded.get(kv) ?? []
  const known = variants.find(variant => areSame(variant.events, events))
  if (known !== undefined) return known.bytes
  const bytes = encodeEvents(events)
  if (encoded.size === 0) queueMicrotask(() => encoded.clear())
  encoded.set(kv, [{ events, bytes }, ...variants].slice(0, VARIANTS_MAX))
  return bytes
}

const areSame = (some: readonly WatchEvent[], others: readonly WatchEvent[]): boolean =>
  some.length === others.length && some.every((event, at) => isSame(event, others[at]!))

const isSame = (a: WatchEvent, b: WatchEvent): boolean =>
  a.kind === b.kind && a.kv === b.kv && a.prev === b.prev
