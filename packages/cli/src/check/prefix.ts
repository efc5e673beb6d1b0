import { randomBytes } from 'node:crypto'
import { concatBytes, prefixEnd } from '@kvorum/model'
import type { Connection } from '../connection.js'
import { toggle, choice, key } from '../flag.js'

export type Size = 's' | 'm' | 'l' | 'xl'

export const checkFlags = (name: 'perf' | 'datascale') =>
  ({
    load: choice<Size>(
      { s: 's', small: 's', m: 'm', medium: 'm', l: 'l', large: 'l', xl: 'xl', xLarge: 'xl' },
      's',
      'Size of the workload.',
    ),
    prefix: {
      ...key('Prefix of the keys that the check writes; they are deleted afterwards.'),
      fallback: `/etcdctl-check-${name}/`,
    },
    'auto-compact': toggle('Compact the history afterwards.'),
    'auto-defrag': toggle('Defragment afterwards to free disk space; kvorum does this automatically.'),
  }) as const

/** A key that nobody has. */
export const randomKey = (prefix: Uint8Array, bytes: number): Uint8Array =>
  concatBytes(prefix, randomBytes(8), new Uint8Array(bytes - 8))

/** Why the prefix cannot be used: the check would delete what is there. Null: it can. */
export async function expectEmpty(
  connection: Connection,
  prefix: Uint8Array,
  written: string,
): Promise<string | null> {
  const range = { key: prefix, range_end: prefixEnd(prefix)!, limit: 1, keys_only: true }
  const { kvs } = await connection.call('etcdserverpb.KV/Range', range)
  if (kvs.length === 0) return null
  return `there are keys that begin with ${written}; delete them first: kvorum del --prefix ${written}`
}

/** Deletes what the check has written. */
export async function cleanUp(
  connections: readonly Connection[],
  prefix: Uint8Array,
  flags: { readonly 'auto-compact': boolean; readonly 'auto-defrag': boolean },
): Promise<void> {
  const [first] = connections
  const range = { key: prefix, range_end: prefixEnd(prefix)! }
  const { header } = await first!.call('etcdserverpb.KV/DeleteRange', range)
  if (flags['auto-compact']) await first!.call('etcdserverpb.KV/Compact', { revision: header?.revision ?? 0 })
  if (flags['auto-defrag'])
    for (const connection of connections) await connection.call('etcdserverpb.Maintenance/Defragment', {})
}
