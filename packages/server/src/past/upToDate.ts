import type { Result } from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import { ask } from '../rpc/ask.js'
import { trusted } from '../services/trusted.js'

/**
 * Waits until this member has everything that any client was told is stored, so that it is in the backup, whichever member makes
 * it. Refused where the member reaches no majority.
 */
export const beUpToDate = (edge: Edge, signal: AbortSignal): Promise<Result<unknown>> =>
  ask(trusted(edge), 'etcdserverpb.KV/Range', { key: Uint8Array.of(0), count_only: true }, { signal })
