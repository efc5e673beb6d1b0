import type { Result } from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import { requestOptions } from '../edge/requestOptions.js'
import { ask } from '../rpc/ask.js'
import { trusted } from '../services/trusted.js'

/**
 * Waits until this member has everything that any client was told is stored, so that it is in the backup, whichever member makes
 * it. Refused where the member reaches no majority.
 */
export async function beUpToDate(edge: Edge, signal: AbortSignal): Promise<Result<unknown>> {
  const own = trusted(edge)
  // Users, roles and alarms are in the meta group's log, which a read of keys does not wait for.
  const meta = await own.node.request({ kind: 'barrier' }, requestOptions(edge, { signal }))
  if (!meta.ok) return meta
  return ask(own, 'etcdserverpb.KV/Range', { key: Uint8Array.of(0), count_only: true }, { signal })
}
