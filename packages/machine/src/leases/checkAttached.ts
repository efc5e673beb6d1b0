import {
  type KeyRange,
  type KvError,
  type LeaseId,
  leasesOf,
  rangeContains,
  refuse,
  type ShardCommand,
} from '@kvorum/model'
import type { Step } from '../rows/step.js'
import type { View } from '../rows/view.js'
import type { Machine } from '../state/machine.js'
import { nextAttachedKeys, openAttachments, skipAttached } from './attachments.js'

/**
 * Who attaches a key to a lease, or ends the lease, decides over all its keys: they must all be in `writable`.
 * Only here are they known, and nothing can be attached between this look and the command. At most a page is read
 * of each range, however many keys of the lease it has.
 */
export function* checkAttached(
  machine: Machine,
  view: View,
  command: ShardCommand,
  writable: readonly KeyRange[],
): Step<KvError | null> {
  for (const lease of leasesIn(command)) {
    const cursor = openAttachments(machine.range, lease, machine.applying)
    for (;;) {
      // The page that was prefetched.
      const page = yield* nextAttachedKeys(view, cursor, cursor.versionsMax)
      if (page === null) break
      for (const key of page) {
        const allowed = writable.find(range => rangeContains(range, key))
        if (allowed === undefined) return refuse('permissionDenied').error
        if (key === page.at(-1)) skipAttached(cursor, allowed)
      }
    }
  }
  return null
}

function leasesIn(command: ShardCommand): Iterable<LeaseId> {
  if (command.kind === 'leaseRevoke') return [command.id]
  return command.kind === 'write' ? leasesOf(command.op) : []
}
