import { refuse } from './errors.js'
import type { ClientResult } from './request.js'

/**
 * A node's answer to a `deferrable` read that turns out to be large while it is busy with other large ones. Whoever asked queues the
 * read and asks again later.
 */
export const DEFERRED: ClientResult = refuse('tooManyRequests')
