import type { Edge } from '../edge/edge.js'
import { ask } from '../rpc/ask.js'
import { trusted } from '../services/trusted.js'

/**
 * Waits until this member has everything that any client was told is stored, so that it is in the backup, whichever member makes
 * it. Where there is no leader, it stays what it is.
 */
export async function beUpToDate(edge: Edge, signal: AbortSignal): Promise<void> {
  await ask(trusted(edge), 'etcdserverpb.KV/Range', { key: Uint8Array.of(0), count_only: true }, { signal })
}
