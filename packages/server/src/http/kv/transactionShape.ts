import { bytes } from './bytes.js'
import { choice, described, flag, list, optional, record, tagged, whole, type ValueOf } from './shape.js'
import { TTL } from './timeToLive.js'

const KEYS_MAX = 1000
const count = optional(whole(0, Number.MAX_SAFE_INTEGER), null)

const COMPARE = described(
  record({
    key: bytes,
    exists: described(optional({ ...flag, optional: false }, null), 'Whether the key exists.'),
    revision: described(
      count,
      'The revision of its last change, as in its ETag. 0 if the key does not exist.',
    ),
    created: described(count, 'The revision at which the key was created.'),
    version: described(count, 'The number of writes to the key, starting at 1 when it is created.'),
    value: optional(bytes, null),
    is: described(
      optional(choice('=', '!=', '<', '>'), '='),
      'The operator, with the actual value on the left and the given one on the right.',
    ),
  }),
  'A condition, with exactly one of `exists`, `revision`, `created`, `version` and `value`.',
)

const key = { key: bytes, prefix: described(flag, 'Applies to all keys with this prefix.') }
const OPERATION = tagged('op', {
  put: record({ key: bytes, value: bytes }),
  get: record({ ...key, limit: optional(whole(1, KEYS_MAX), KEYS_MAX) }),
  delete: record(key),
})

/** A transaction as JSON. */
export const TRANSACTION = record({
  if: described(optional(list(COMPARE), []), 'The conditions, all of which have to hold.'),
  do: described(
    optional(list(OPERATION), []),
    'The operations that run, at one revision, if all conditions hold.',
  ),
  else: described(optional(list(OPERATION), []), 'The operations that run otherwise.'),
  ttl: TTL,
})

export type Compare = ValueOf<typeof COMPARE>
export type Operation = ValueOf<typeof OPERATION>
