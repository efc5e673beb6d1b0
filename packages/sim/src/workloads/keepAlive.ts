import { decodeReply, type LeaseId } from '@kvorum/model'
import { MILLISECOND } from '../determinism/schedule.js'
import type { Client, Outcome } from './client.js'

/** Renews a lease, and tells the checker of leases what the client was promised. */
export function keepAlive(client: Client, id: LeaseId, done: (outcome: Outcome) => void): void {
  client.ask({ kind: 'leaseKeepAlive', id }, (outcome, call) => {
    if (outcome.kind === 'ok' && renewedTtl(outcome) > 0)
      client.cluster.observer.leases.renewed(id, call - 2 * MILLISECOND)
    done(outcome)
  })
}

function renewedTtl(outcome: Outcome & { kind: 'ok' }): number {
  const reply = decodeReply(outcome.result.value.body)
  return reply.kind === 'leaseRenewed' ? reply.ttl : 0
}
