import { prefixEnd } from '@kvorum/model'
import { formatLeaseId } from '../flag.js'
import type { Connection } from '../connection.js'
import { fromByteText, toByteText } from '../byteText.js'
import { hex, listShards } from '../commands/shardNames.js'
import type { Kind } from './kinds.js'

/** A word that can stand there, and what is known of it. */
export interface Candidate {
  readonly text: string
  readonly about: string
  /** More can follow it without a blank, as behind a folder. */
  readonly isOpen?: true
}

const plain = (texts: readonly string[]): Candidate[] => texts.map(text => ({ text, about: '' }))

const KEYS_MAX = 200
const PAGES_MAX = 10
const PAGE_KEYS = 100

/** The names in the cluster that begin with `begun`. Rejects where it cannot be asked. */
export async function namesIn(connection: Connection, kind: Kind, begun: string): Promise<Candidate[]> {
  switch (kind) {
    case 'key':
      return keysAt(connection, begun)
    case 'user':
      return plain((await connection.call('etcdserverpb.Auth/UserList', {})).users)
    case 'role':
      return plain((await connection.call('etcdserverpb.Auth/RoleList', {})).roles)
    case 'member':
    case 'memberId': {
      const { members } = await connection.call('etcdserverpb.Cluster/MemberList', {})
      return members.map(({ ID, name }) =>
        kind === 'member' && name !== '' ? { text: name, about: hex(ID) } : { text: hex(ID), about: name },
      )
    }
    case 'shard':
      return plain((await listShards(connection)).shards.map(({ shard }) => String(shard)))
    case 'lease':
      return plain(
        (await connection.call('etcdserverpb.Lease/LeaseLeases', {})).leases.map(({ ID }) =>
          formatLeaseId(ID),
        ),
      )
    default:
      return []
  }
}

/** Keys as files in folders: up to the next slash, and never more than a few pages of them. */
async function keysAt(connection: Connection, begun: string): Promise<Candidate[]> {
  const prefix = fromByteText(begun)
  const end = prefix.length === 0 ? Uint8Array.of(0) : (prefixEnd(prefix) ?? Uint8Array.of(0))
  const found = new Map<string, Candidate>()
  let from = prefix.length === 0 ? Uint8Array.of(0) : prefix
  for (let page = 0; page < PAGES_MAX && found.size < KEYS_MAX; page++) {
    const request = {
      key: from,
      range_end: end,
      limit: PAGE_KEYS,
      keys_only: true,
      serializable: true,
      skip_count: true,
    }
    const { kvs, more } = await connection.call('etcdserverpb.KV/Range', request)
    const names = kvs.map(({ key }) => upToSlash(toByteText(key), begun.length))
    for (const each of names) if (isShowable(each.text)) found.set(each.text, each)
    const last = names.at(-1)
    if (!more || last === undefined) break
    const next = last.isOpen === true ? prefixEnd(fromByteText(last.text)) : null
    from = next ?? Uint8Array.of(...kvs.at(-1)!.key, 0)
  }
  return [...found.values()]
}

function upToSlash(key: string, from: number): Candidate {
  const slash = key.indexOf('/', from)
  return slash < 0 || slash === key.length - 1
    ? { text: key, about: '' }
    : { text: key.slice(0, slash + 1), about: '', isOpen: true }
}

/** No line of a shell could hold the others. */
const isShowable = (text: string): boolean => !/[\p{Cc}\p{Surrogate}\ufffd]/u.test(text)
