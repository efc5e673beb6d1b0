import { askJson, type Question } from './ask.js'
import { fromBase64, inPath, keyOfJson, toBase64 } from './bytes.js'
import { Refusal } from './refusal.js'
import type { KeyInJson } from '@kvorum/model'

/** Of etcd's JSON: 64-bit numbers are text, bytes are base64, and what is zero or empty is left out. */
type Long = string

const post = <Answer>(path: string, body: object, question: Question = {}): Promise<Answer> =>
  askJson<Answer>(`/v3/${path}`, { ...question, body: JSON.stringify(body) })

/** Like `post`, but a refusal says so if the cluster may have accepted the change. */
async function change<Answer>(path: string, body: object): Promise<Answer> {
  try {
    return await post<Answer>(path, body)
  } catch (error) {
    const isInDoubt = error instanceof Refusal && (error.kind === 'gone' || IN_DOUBT.test(error.message))
    if (!isInDoubt) throw error
    throw new Refusal(
      error.kind,
      `${error.message} The change may still take effect: check before you repeat it.`,
    )
  }
}

const IN_DOUBT = /timed out|deadline exceeded|leader changed|server stopped/i

/** A version of a key. */
export interface Version {
  readonly value: Uint8Array
  /** Of the change that made it. */
  readonly revision: number
  /** When the key was made. */
  readonly created: number
  readonly version: number
  /** Null: none. */
  readonly lease: bigint | null
}

interface KeyValueJson {
  readonly value?: string
  readonly mod_revision: Long
  readonly create_revision: Long
  readonly version: Long
  readonly lease?: Long
}

export interface Reading {
  /** Null: there was no such key. */
  readonly found: Version | null
  /** The store's, now. */
  readonly revision: number
}

/** `revision` 0: now. */
export async function readVersion(key: Uint8Array, revision: number, signal: AbortSignal): Promise<Reading> {
  const answer = await post<{ header: { revision: Long }; kvs?: readonly KeyValueJson[] }>(
    'kv/range',
    { key: toBase64(key), revision: String(revision) },
    { signal },
  )
  const kv = answer.kvs?.[0]
  return {
    revision: Number(answer.header.revision),
    found: kv === undefined ? null : versionOf(kv),
  }
}

const versionOf = ({ value, mod_revision, create_revision, version, lease }: KeyValueJson): Version => ({
  value: fromBase64(value ?? ''),
  revision: Number(mod_revision),
  created: Number(create_revision),
  version: Number(version),
  lease: lease === undefined || lease === '0' ? null : BigInt(lease),
})

export interface KeyPage {
  readonly keys: readonly Uint8Array[]
  /** Null: there are no more. */
  readonly cursor: string | null
}

const PAGE_KEYS = 200

export async function readKeys(
  prefix: Uint8Array,
  cursor: string | null,
  signal: AbortSignal,
): Promise<KeyPage> {
  const query = `?prefix&keys&limit=${PAGE_KEYS}${cursor === null ? '' : `&cursor=${encodeURIComponent(cursor)}`}`
  const answer = await askJson<{ keys: readonly KeyInJson[]; cursor?: string }>(
    `/kv/${inPath(prefix)}${query}`,
    { signal },
  )
  return { keys: answer.keys.map(keyOfJson), cursor: answer.cursor ?? null }
}

/** Writes the key if its newest version is still of `revision`; 0: if there is none. False: somebody was quicker. */
export async function writeKey(key: Uint8Array, value: Uint8Array, revision: number): Promise<boolean> {
  const put = { key: toBase64(key), value: toBase64(value), ...(revision > 0 && { ignore_lease: true }) }
  return changeKey(key, revision, { request_put: put })
}

export const deleteKey = (key: Uint8Array, revision: number): Promise<boolean> =>
  changeKey(key, revision, { request_delete_range: { key: toBase64(key) } })

async function changeKey(key: Uint8Array, revision: number, operation: object): Promise<boolean> {
  const { succeeded = false } = await change<{ succeeded?: boolean }>('kv/txn', {
    compare: [{ key: toBase64(key), target: 'MOD', result: 'EQUAL', mod_revision: String(revision) }],
    success: [operation],
  })
  return succeeded
}

export async function readLeases(signal: AbortSignal): Promise<readonly bigint[]> {
  const { leases = [] } = await post<{ leases?: readonly { ID: Long }[] }>('lease/leases', {}, { signal })
  return leases.map(({ ID }) => BigInt(ID))
}

export interface Lease {
  readonly id: bigint
  /** Seconds; below 0: it has ended. */
  readonly left: number
  readonly granted: number
  readonly keys: readonly Uint8Array[]
}

export async function readLease(id: bigint, signal: AbortSignal): Promise<Lease> {
  const answer = await post<{ TTL?: Long; grantedTTL?: Long; keys?: readonly string[] }>(
    'lease/timetolive',
    { ID: String(id), keys: true },
    { signal },
  )
  const { TTL = '0', grantedTTL = '0', keys = [] } = answer
  return { id, left: Number(TTL), granted: Number(grantedTTL), keys: keys.map(fromBase64) }
}

/** As etcdctl writes them. */
export const leaseText = (id: bigint): string => id.toString(16).padStart(16, '0')

export const revokeLease = (id: bigint): Promise<unknown> => change('lease/revoke', { ID: String(id) })

export const disarm = (member: string, alarm: string): Promise<unknown> =>
  post('maintenance/alarm', { action: 'DEACTIVATE', memberID: String(BigInt(`0x${member}`)), alarm })

export async function logIn(name: string, password: string): Promise<string> {
  const body = JSON.stringify({ name, password })
  const { token } = await askJson<{ token: string }>('/v3/auth/authenticate', { body, isAnonymous: true })
  return token
}

export interface Permission {
  readonly kind: 'read' | 'write' | 'readwrite'
  readonly from: Uint8Array
  /** Null: the one key alone. */
  readonly to: Uint8Array | null
}

export interface Accounts {
  readonly isOn: boolean
  readonly users: readonly { readonly name: string; readonly roles: readonly string[] }[]
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[]
}

interface PermissionJson {
  readonly permType?: 'READ' | 'WRITE' | 'READWRITE'
  readonly key?: string
  readonly range_end?: string
}

/** More are not shown: each is a request. */
export const ACCOUNTS_MAX = 200

export async function readAccounts(signal: AbortSignal): Promise<Accounts> {
  const [status, users, roles] = await Promise.all([
    post<{ enabled?: boolean }>('auth/status', {}, { signal }),
    post<{ users?: readonly string[] }>('auth/user/list', {}, { signal }),
    post<{ roles?: readonly string[] }>('auth/role/list', {}, { signal }),
  ])
  return {
    isOn: status.enabled ?? false,
    users: await inTurn(users.users ?? [], async name => {
      const user = await post<{ roles?: readonly string[] }>('auth/user/get', { name }, { signal })
      return { name, roles: user.roles ?? [] }
    }),
    roles: await inTurn(roles.roles ?? [], async role => {
      const { perm = [] } = await post<{ perm?: readonly PermissionJson[] }>(
        'auth/role/get',
        { role },
        { signal },
      )
      return { name: role, permissions: perm.map(permissionOf) }
    }),
  }
}

const permissionOf = ({ permType = 'READ', key = '', range_end }: PermissionJson): Permission => ({
  kind: permType.toLowerCase() as Permission['kind'],
  from: fromBase64(key),
  to: range_end === undefined ? null : fromBase64(range_end),
})

/** One after the other: nobody is in a hurry, and the store has others to serve. */
async function inTurn<Item, Result>(
  items: readonly Item[],
  read: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = []
  for (const item of items.slice(0, ACCOUNTS_MAX)) results.push(await read(item))
  return results
}
