import { toKeyString } from '@kvorum/model'
import type { Keyspace } from '../keyspace.js'
import { unlessAborted } from '../linkedSignal.js'

/** Waiters that get ready although others of this client have to go first. Without them, each handover would wait for a read and a watch. */
const READY_EARLY = 3

interface Waiter {
  readonly revision: number
  readonly start: () => void
}

/** The waiters of each client by lock, oldest key first. */
const LINES = new WeakMap<Keyspace, Map<string, Waiter[]>>()

/** A key in the line of a lock that has `places` holders at a time. */
export interface Joined {
  readonly folder: Uint8Array
  readonly places: number
  readonly revision: number
}

/**
 * Calls `wait` once few older waiters of the same client are left. A waiter's turn cannot come before theirs, so until then it needs
 * no read and no watch. Thousands of those at once would keep the program from renewing its leases.
 */
export async function nearTheFront(
  db: Keyspace,
  { folder, places, revision }: Joined,
  signal: AbortSignal,
  wait: () => Promise<void>,
): Promise<void> {
  signal.throwIfAborted()
  const lines = LINES.get(db) ?? new Map<string, Waiter[]>()
  const name = `${places}:${toKeyString(folder)}`
  const line = lines.get(name) ?? []
  LINES.set(db, lines.set(name, line))
  const active = places + READY_EARLY
  let waiter!: Waiter
  const started = new Promise<void>(start => (waiter = { revision, start }))
  // Responses can arrive in any order.
  const at = line.findLastIndex(other => other.revision <= revision) + 1
  line.splice(at, 0, waiter)
  try {
    if (at >= active) await unlessAborted(started, signal)
    await wait()
  } finally {
    line.splice(line.indexOf(waiter), 1)
    line[active - 1]?.start()
    if (line.length === 0) lines.delete(name)
  }
}
