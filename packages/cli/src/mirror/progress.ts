import type { Connection } from '../connection.js'

/** By minor version of etcd 3: the first patch release that answers a progress request only after the events before it. */
const FIXED_IN: Readonly<Record<number, number>> = { 4: 31, 5: 13 }

/** Whether the answer to a progress request proves that all events up to its revision were sent. False if in doubt. */
export async function hasOrderedProgress(source: Connection): Promise<boolean> {
  const status = await source.call('etcdserverpb.Maintenance/Status', {}).catch(() => null)
  const [major = 0, minor = 0, patch = 0] = (status?.version ?? '')
    .split('.')
    .map(part => Number.parseInt(part, 10))
  return major > 3 || (major === 3 && (minor > 5 || patch >= (FIXED_IN[minor] ?? Infinity)))
}
