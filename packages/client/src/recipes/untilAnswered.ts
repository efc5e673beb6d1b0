import type { CallOptions } from '../options.js'

/**
 * Options for a read of a wait that is already under way. Its watch outlasts any outage, and so must the reads between its watches.
 * The wait's signal, or closing the client, still ends them.
 */
export const UNTIL_ANSWERED: CallOptions = { timeoutMs: Infinity, retry: { attemptsMax: Infinity } }
