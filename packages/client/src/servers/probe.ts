import { utf8 } from '@kvorum/model'
import type { Target } from '../endpoint.js'
import { KvorumError } from '../error.js'
import { METHODS } from '../method.js'
import type { Ask } from './ask.js'

/** What etcdctl asks for, too, to learn whether a server is healthy: it can answer only with a majority. */
const HEALTH = { key: utf8('health') }

/** Tries a server that was left out. Resolves with true if it does not respond at all. */
export async function probe(target: Target, ask: Ask): Promise<boolean> {
  target.standing.probed()
  try {
    await ask(target, METHODS.range, HEALTH)
    target.standing.readmit()
    return false
  } catch (error) {
    if (isAnswer(error)) target.standing.readmit()
    else target.standing.failed()
    return error instanceof KvorumError && error.code === 'ERR_KV_DEADLINE_EXCEEDED'
  }
}

/** A server that turns a request down is as well as one that carries it out. */
export const isAnswer = (error: unknown): boolean =>
  error instanceof KvorumError && error.grpcStatus !== null && !error.retryable && !error.indeterminate
