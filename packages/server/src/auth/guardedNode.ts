import { decodeReply, pointRange, refuse } from '@kvorum/model'
import type {
  ClientRequest,
  ClientResult,
  KvNode,
  RequestOptions,
  Result,
  WatchResponse,
  WatchStream,
} from '@kvorum/model'
import { decide, type Requirement } from '@kvorum/placement'
import { admit, type AuthService, type Caller, type Decision } from './authService.js'
import { GuardedWatch } from './guardedWatch.js'
import { nodeThrough } from './nodeThrough.js'

/**
 * The node as one caller sees it. Every request carries by what it was allowed; where that was overtaken by a
 * change of users or roles, it is decided again by the new ones, until the request timeout.
 */
export function guardedNode(
  node: KvNode,
  auth: AuthService,
  sender: Caller,
  requirement: () => Requirement,
): KvNode {
  let caller = sender
  const request = async (asked: ClientRequest, options?: RequestOptions): Promise<ClientResult> => {
    let isLate: (() => boolean) | null = null
    for (;;) {
      const decision = await auth.decide(node, caller, requirement())
      if (!decision.ok) return decision
      const { authority, rights } = decision.value
      caller = admit(caller, rights)
      const result = await node.request(authority === undefined ? asked : { ...asked, authority }, options)
      if (result.ok) return mayBeTold(asked, result, decision.value)
      // One that may have had its effect is not sent again.
      if (result.error.code !== 'authOutdated' || result.error.outcome !== 'notApplied') return result
      isLate ??= auth.startTimeout()
      if (isLate()) return refuse('authRevisionOld')
      const fresh = await auth.refresh(node)
      if (!fresh.ok) return fresh
    }
  }
  const openWatch = (receive: (response: WatchResponse) => void): WatchStream =>
    new GuardedWatch(node, auth, caller, receive, requirement())
  return nodeThrough(node, { request, openWatch })
}

/** The keys of a lease are named only to who may read them all. */
function mayBeTold(asked: ClientRequest, result: ClientResult, { rights }: Decision): ClientResult {
  if (asked.kind !== 'leaseTimeToLive' || !asked.keys || rights === null || !result.ok) return result
  const reply = decodeReply(result.value.body)
  const reads = reply.kind === 'leaseTimeToLive' ? reply.keys.map(pointRange) : []
  const error = decide(rights, { kind: 'keys', reads, writes: [], leases: false })
  const refusal: Result<never> | null = error === null ? null : { ok: false, error }
  return refusal ?? result
}
