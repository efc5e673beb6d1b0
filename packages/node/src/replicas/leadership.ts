import { awaitLeader } from '../calls/stages.js'
import { disarmLeases } from '../leases/leases.js'
import { beginStamping, endStamping } from '../revisions/leaderRevisions.js'
import { beginOracle, endOracle } from '../revisions/oracle.js'
import { createDemand } from '../shards/demand.js'
import { note, type Group, type Turn } from '../state/state.js'
import { createOrphans } from '../transactions/orphanState.js'

/** What a node does when it becomes a group's leader, and when it stops being one. */
export function leadershipWon(turn: Turn, group: Group): void {
  note(turn, 'info', 'This node became leader', { group: group.id, term: group.ledTerm })
  // Leases are armed once the first entry of this term has been applied (apply.ts): only then is the state
  // machine known to hold everything that earlier leaders promised.
  if (group.leases !== null) disarmLeases(group.leases)
  // What it was asked for in an earlier leadership says nothing of today.
  group.demand = createDemand()
  group.own.nextLevel = null
  beginStamping(group)
  beginOracle(group)
}

export function leadershipLost(turn: Turn, group: Group): void {
  note(turn, 'info', 'This node is no longer leader', { group: group.id })
  if (group.leases !== null) disarmLeases(group.leases)
  endStamping(turn, group)
  endOracle(turn, group)
  for (const call of group.proposing) awaitLeader(turn, group, call)
  group.proposing = []
  for (const { call } of group.lockWaits) if (!call.done) awaitLeader(turn, group, call)
  group.lockWaits = []
  group.orphans = createOrphans()
  turn.state.transactions.hasFormerLoans = true
}
