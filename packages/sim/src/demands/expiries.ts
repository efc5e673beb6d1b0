import type { LeaseId } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { SECOND } from '../determinism/schedule.js'
import { Violation } from '../invariants/violation.js'

const WITHIN = 30 * SECOND

/** I60: leases that nobody renews end. */
export function demandExpiries({ observer, schedule }: Cluster, abandoned: readonly LeaseId[]): void {
  let alive = abandoned
  const someAlive = (): boolean => {
    alive = alive.filter(id => observer.leases.isAlive(id))
    return alive.length > 0
  }
  if (!someAlive()) return
  schedule.runWhile(someAlive, schedule.now + WITHIN)
  if (someAlive()) throw new Violation('I60', { leases: alive.length, first: alive[0]! })
}
