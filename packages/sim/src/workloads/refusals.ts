import {
  decodeReply,
  decodeShardCommand,
  leasesOf,
  META_GROUP,
  type ClientRequest,
  type LeaseId,
  type Revision,
} from '@kvorum/model'
import { mayBeOld } from '../check/models/kv.js'
import type { Cluster } from '../cluster/cluster.js'
import { check } from '../invariants/violation.js'
import type { Outcome } from './client.js'

/**
 * I65: a refusal is true. Histories leave refused requests out, so no other check would notice a false one. A client that is told
 * that its lease is gone gives up its locks.
 *
 * To be called when the request is sent. The result checks its outcome.
 */
export function refusalCheck(
  { observer, schedule, plan, areas }: Cluster,
  request: ClientRequest,
): (outcome: Outcome) => void {
  const leases = leasesIn(request)
  const promisedUntil = Math.min(...leases.map(id => observer.leases.promisedUntil(id)))
  const orders = plan.swarm.cluster.oracle ? [META_GROUP] : areas
  const known = Math.min(...orders.map(order => observer.agedReads.latest(order)))
  return outcome => {
    const code = outcome.kind === 'fail' ? outcome.code : null
    check(code !== 'crossShard', 'I65', () => ({ request: request.kind, code }))
    check(code !== 'futureRevision' || revisionIn(request) > known, 'I65', () => ({
      request: request.kind,
      code,
      revision: revisionIn(request),
      known,
    }))
    if (leases.length === 0 || !saysLeaseIsGone(outcome)) return
    const mayBeGone = schedule.now >= promisedUntil || leases.some(id => observer.revokesAsked.has(id))
    check(mayBeGone, 'I65', () => ({ request: request.kind, code, leases: leases.join(), promisedUntil }))
  }
}

/** Infinity if the request names none, or if a member that lags behind may refuse it. */
function revisionIn(request: ClientRequest): Revision {
  if (request.kind === 'compact') return request.revision
  return request.kind === 'read' && request.op.kind === 'range' && !mayBeOld(request)
    ? request.op.revision
    : Infinity
}

function leasesIn(request: ClientRequest): LeaseId[] {
  if (request.kind === 'leaseKeepAlive' || request.kind === 'leaseTimeToLive') return [request.id]
  if (request.kind === 'sessionOpen') return [request.lease]
  const command = request.kind === 'write' ? decodeShardCommand(request.command) : null
  return command?.kind === 'write' ? [...leasesOf(command.op)] : []
}

function saysLeaseIsGone(outcome: Outcome): boolean {
  if (outcome.kind !== 'ok') return outcome.code === 'leaseNotFound'
  const reply = decodeReply(outcome.result.value.body)
  return reply.kind === 'leaseRenewed' ? reply.ttl <= 0 : 'ttl' in reply && reply.ttl < 0
}
