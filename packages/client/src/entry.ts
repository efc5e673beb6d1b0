import { isUtf8 } from 'node:buffer'
import { inspect, type InspectOptions } from 'node:util'
import { fromUtf8 } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'

/** A key with its value and metadata, at one revision. */
export class Entry {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** Revision at which the key was created, or created again after a delete. */
  readonly createRevision: number
  /** Revision of the last write to the key. */
  readonly modRevision: number
  /** Number of writes since the key was created; 0 for a deleted key in a watch event. */
  readonly version: number
  /** 0n if the key has no lease. */
  readonly lease: bigint

  /** Copies the bytes, because a decoded message shares its network buffer. */
  constructor(kv: pb.KeyValue) {
    this.key = new Uint8Array(kv.key)
    this.value = new Uint8Array(kv.value)
    this.createRevision = kv.create_revision
    this.modRevision = kv.mod_revision
    this.version = kv.version
    this.lease = kv.lease
  }

  /** The key as UTF-8. */
  get name(): string {
    return fromUtf8(this.key)
  }

  /** The value as UTF-8. */
  text(): string {
    return fromUtf8(this.value)
  }

  /** The value parsed as JSON. Its type is not checked. */
  json(): unknown {
    return JSON.parse(this.text())
  }
}

// Defined outside the class, so that it is no part of the public type.
Object.defineProperty(Entry.prototype, inspect.custom, { value: printed, writable: true, configurable: true })

/** What `console.log` shows. */
function printed(this: Entry, _depth: number, options: InspectOptions): string {
  const { key, value, createRevision, modRevision, version, lease } = this
  const fields = { key: readable(key), value: readable(value), createRevision, modRevision, version, lease }
  return `Entry ${inspect(fields, { ...options, depth: 1 })}`
}

const readable = (bytes: Uint8Array): string | Buffer =>
  isUtf8(bytes) ? fromUtf8(bytes) : Buffer.from(bytes)

export const entryOf = (kv: pb.KeyValue | null): Entry | null => (kv === null ? null : new Entry(kv))
