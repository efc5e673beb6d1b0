import { EMPTY } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import { isOn } from './arguments.js'
import { Entry, entryOf } from './entry.js'
import { invalid } from './error.js'
import { bytesOf, point, requestKeys, type Bytes, type Keys } from './keys.js'
import { idOf, shown, wholeNumber } from './numbers.js'
import { checkNames } from './optionNames.js'

export interface PutOptions {
  /**
   * Attach the key to this lease, so that it is deleted when the lease expires or is revoked. If omitted, the key is
   * detached from any previous lease, unless `keepLease` is set.
   */
  readonly lease?: bigint | { readonly id: bigint }
  /** Return the entry as it was before the write. */
  readonly prevKv?: boolean
  /** Change only the lease of an existing key. The value must be empty. */
  readonly keepValue?: boolean
  /** Change only the value of an existing key. */
  readonly keepLease?: boolean
}

export interface DeleteOptions {
  /** Return the entries as they were before the delete. */
  readonly prevKv?: boolean
}

export interface ReadOptions {
  /** Read at this revision. Default: the latest. */
  readonly revision?: number
  /**
   * Let the server respond from its own replica. The result may be stale, but is never older than what this client has
   * already seen: in that case the client retries it as a linearizable read. Default: false (a linearizable read).
   */
  readonly serializable?: boolean
  /**
   * Bounded staleness: the result includes every write that was acknowledged at least this many milliseconds before the
   * call. The nearest server, which may be a learner, responds from its own replica if it or this client has heard from
   * a majority within that time. Otherwise the read is linearizable, and rejects with ERR_KV_TOO_OLD if no majority can
   * be reached.
   */
  readonly maxAgeMs?: number
}

export interface RangeOptions extends ReadOptions {
  /** Maximum number of entries to return. */
  readonly limit?: number
  readonly order?: 'ascending' | 'descending'
  /** What to sort by. Default: the key. */
  readonly sortBy?: 'key' | 'version' | 'create' | 'mod' | 'value'
  readonly keysOnly?: boolean
  readonly countOnly?: boolean
  /** Return only entries whose revisions are within these inclusive bounds. The bounds do not affect `count`. */
  readonly minModRevision?: number
  readonly maxModRevision?: number
  readonly minCreateRevision?: number
  readonly maxCreateRevision?: number
}

export interface PutResult {
  readonly kind: 'put'
  readonly revision: number
  /** The entry before the write. Null if the key did not exist or `prevKv` was not set. */
  readonly previous: Entry | null
}

export interface DeleteResult {
  readonly kind: 'delete'
  readonly revision: number
  readonly deleted: number
  /** The deleted entries. Empty unless `prevKv` was set. */
  readonly previous: readonly Entry[]
}

export interface RangeResult {
  readonly kind: 'range'
  /** The latest revision of the store at the time of the read, not the requested one. */
  readonly revision: number
  readonly entries: readonly Entry[]
  /** Whether there are more entries than the limit allowed. */
  readonly more: boolean
  /** Number of keys in the range, regardless of the limit. */
  readonly count: number
}

export function putRequest(key: Bytes, value: Bytes, options: PutOptions = {}): Init<pb.PutRequest> {
  checkNames('put', options)
  const keepsValue = isOn(options.keepValue)
  return {
    key: point(key).key,
    value: keepsValue ? noValue(value) : bytesOf('a value', value),
    lease: options.lease === undefined ? 0n : leaseOf(options.lease),
    prev_kv: isOn(options.prevKv),
    ignore_value: keepsValue,
    ignore_lease: isOn(options.keepLease),
  }
}

/** Whoever gives a value together with `keepValue` would find it nowhere. */
function noValue(value: Bytes | undefined | null): Uint8Array {
  if (value !== undefined && value !== null && value.length !== 0)
    throw invalid('keepValue keeps the current value, so the value passed must be empty')
  return EMPTY
}

/** A key whose lease got lost on the way would stay for ever. */
function leaseOf(lease: bigint | { readonly id: bigint }): bigint {
  if (typeof lease !== 'object') return idOf('lease', lease)
  if (lease === null || !('id' in lease))
    throw invalid(`lease must be a lease or its id, not ${shown(lease)}`)
  return idOf('lease', lease.id)
}

export function deleteRequest(keys: Keys, options: DeleteOptions = {}): Init<pb.DeleteRangeRequest> {
  checkNames('delete', options)
  return { ...requestKeys(keys), prev_kv: isOn(options.prevKv) }
}

export function rangeRequest(keys: Keys, options: RangeOptions = {}): Init<pb.RangeRequest> {
  checkNames('range', options)
  checkAge(options)
  const { order, sortBy } = options
  const { key, range_end } = requestKeys(keys)
  // Spread, the keys would make an object that is slow to add to.
  return {
    key,
    range_end,
    limit: wholeNumber('limit', options.limit ?? 0),
    revision: wholeNumber('revision', options.revision ?? 0, 0),
    sort_order:
      order === undefined && sortBy === undefined
        ? SORT_ORDER.none
        : oneOf('order', SORT_ORDER, order ?? 'ascending'),
    sort_target: oneOf('sortBy', SORT_TARGET, sortBy ?? 'key'),
    serializable: isOn(options.serializable),
    keys_only: isOn(options.keysOnly),
    count_only: isOn(options.countOnly),
    min_mod_revision: wholeNumber('minModRevision', options.minModRevision ?? 0),
    max_mod_revision: wholeNumber('maxModRevision', options.maxModRevision ?? 0),
    min_create_revision: wholeNumber('minCreateRevision', options.minCreateRevision ?? 0),
    max_create_revision: wholeNumber('maxCreateRevision', options.maxCreateRevision ?? 0),
  }
}

function checkAge({ maxAgeMs = 0 }: ReadOptions): void {
  if (!(typeof maxAgeMs === 'number' && maxAgeMs >= 0))
    throw invalid(`maxAgeMs must be 0 or more, not ${shown(maxAgeMs)}`)
}

/** What a word means; one that there is not would mean the first of them. */
export function oneOf<Word extends string, Meaning>(
  name: string,
  words: Readonly<Record<Word, Meaning>>,
  given: Word,
): Meaning {
  if (Object.hasOwn(words, given)) return words[given]
  const written = typeof given === 'string' ? JSON.stringify(given) : shown(given)
  throw invalid(`${name} must be one of ${Object.keys(words).join(', ')}, not ${written}`)
}

const SORT_ORDER = {
  none: pb.RangeRequestSortOrder.NONE,
  ascending: pb.RangeRequestSortOrder.ASCEND,
  descending: pb.RangeRequestSortOrder.DESCEND,
} as const
const SORT_TARGET = {
  key: pb.RangeRequestSortTarget.KEY,
  version: pb.RangeRequestSortTarget.VERSION,
  create: pb.RangeRequestSortTarget.CREATE,
  mod: pb.RangeRequestSortTarget.MOD,
  value: pb.RangeRequestSortTarget.VALUE,
} as const

export const revisionOf = (message: { readonly header: pb.ResponseHeader | null }): number =>
  message.header?.revision ?? 0

export const putResult = (message: pb.PutResponse): PutResult => ({
  kind: 'put',
  revision: revisionOf(message),
  previous: entryOf(message.prev_kv),
})

export const deleteResult = (message: pb.DeleteRangeResponse): DeleteResult => ({
  kind: 'delete',
  revision: revisionOf(message),
  deleted: message.deleted,
  previous: message.prev_kvs.map(kv => new Entry(kv)),
})

export const rangeResult = (message: pb.RangeResponse): RangeResult => ({
  kind: 'range',
  revision: revisionOf(message),
  entries: message.kvs.map(kv => new Entry(kv)),
  more: message.more,
  count: message.count,
})
