import type { KeyValue, WatchEvent } from '@kvorum/model'
import type { JsonRecord } from '@kvorum/protocol'
import { bytes, writtenBytes } from './bytes.js'

/** A key with its value as JSON. Revisions are numbers: the store refuses to come to where these are not exact. */
export const entryOf = (kv: KeyValue): object => ({
  key: writtenBytes(kv.key),
  value: writtenBytes(kv.value),
  ...factsOf(kv),
})

const factsOf = ({ mod, create, version, lease }: KeyValue): object => ({
  revision: mod,
  created: create,
  version,
  ...(lease !== 0n && { lease: String(lease) }),
})

/** What happened to a key. */
export const eventOf = ({ kind, kv }: WatchEvent): object =>
  kind === 'put'
    ? { op: 'put', ...entryOf(kv) }
    : { op: 'delete', key: writtenBytes(kv.key), revision: kv.mod }

const number = (description: string): JsonRecord => ({ type: 'integer', description })
const REVISION = number('The revision of the last change, which is also the ETag.')

export const ENTRY: JsonRecord = {
  type: 'object',
  properties: {
    key: bytes.schema,
    value: bytes.schema,
    revision: REVISION,
    created: number('The revision at which the key was created.'),
    version: number('The number of writes to the key, starting at 1 when it is created.'),
    lease: { type: 'string', description: 'The ID of the lease. The key is deleted when the lease ends.' },
  },
  required: ['key', 'value', 'revision', 'created', 'version'],
}

export const EVENT: JsonRecord = {
  description: 'A `put` has the fields of an entry; a `delete` has the key and the revision.',
  type: 'object',
  properties: { op: { type: 'string', enum: ['put', 'delete'] }, key: bytes.schema, revision: REVISION },
  required: ['op', 'key', 'revision'],
}
