import { IdMap, NO_REPLICA, type GroupId, type KeyRange } from '@kvorum/model'
import { createProgressMarks } from '../calls/stages.js'
import { createWithheld } from '../consensus/withheld.js'
import { createOpening } from '../consensus/opening.js'
import { createLeaseClock } from '../leases/leases.js'
import { createReads } from '../reads/reads.js'
import { createStamping } from '../revisions/leaderRevisions.js'
import { createDemand } from '../shards/demand.js'
import { createApplying } from '../state/applying.js'
import { createChecking } from '../state/checking.js'
import { createGroupMachine } from '../state/groupMachine.js'
import { note, type Group, type NodeState, type Turn } from '../state/state.js'
import type { NodeOptions, RecoveredGroup } from '../state/types.js'
import { createLogBytes } from '../store/logBytes.js'
import { createRepairs } from '../store/repairs.js'
import { createFencing } from '../transactions/fencing.js'
import { createOrphans } from '../transactions/orphanState.js'
import { createCompacting } from '../upkeep/compaction.js'

/** A group of this node, before anything has been loaded of it. */
export const emptyGroup = (
  id: GroupId,
  replica: Group['replica'],
  range: KeyRange | null,
  recovered: RecoveredGroup,
  { limits: { catchUpBytes }, maintenance }: NodeOptions,
): Group => ({
  id,
  replica,
  range,
  rangeLost: false,
  isDropped: false,
  isResting: false,
  recovered,
  raft: null,
  machine: createGroupMachine(range === null ? 'meta' : 'shard'),
  applying: createApplying(),
  reads: createReads(),
  compacting: createCompacting(),
  proposals: new IdMap(),
  proposing: [],
  waiting: [],
  leases: range === null ? null : createLeaseClock(),
  revisions: null,
  stamping: createStamping(),
  follows: [],
  recentWrites: null,
  lockWaits: [],
  orphans: createOrphans(),
  refusesPreparesUntil: 0,
  demand: createDemand(),
  fencing: createFencing(),
  oracle: null,
  marks: createProgressMarks(),
  own: { guard: null, reclaim: null, compact: null, endDense: null, nextLevel: null, ceiling: null },
  checking: createChecking(maintenance),
  installing: null,
  waitingOffer: null,
  lag: null,
  cleared: null,
  mayHaveRows: false,
  splitUnsynced: false,
  awaitsRightHalf: range !== null,
  quarantined: null,
  repairs: createRepairs(),
  durableApplied: 0,
  logBytes: createLogBytes(recovered.lastIndex, catchUpBytes, recovered.meanEntryBytes),
  ledTerm: 0,
  ledSince: 0,
  makesWayAt: 0,
  knownLeader: NO_REPLICA,
  handoverTerm: 0,
  heard: new Map(),
  members: { term: 0, askedUntil: 0 },
  opening: createOpening(),
  withheld: createWithheld(),
})

/** Damage that cannot be told from lost votes and entries: the replica neither votes nor answers. */
export function failsClosed(turn: Turn, group: Group): boolean {
  const problem = group.recovered?.corrupt ?? null
  if (problem === null) return false
  group.quarantined = problem
  const text =
    'The log of a replica is damaged, and may be missing votes and acknowledged writes. It neither votes nor answers requests. '
  note(turn, 'error', `${text}${wayBack(turn.state)}`, { group: group.id, problem })
  return true
}

/** The others go on, and whoever comes back in its place begins with nothing that it could have forgotten. */
function wayBack({ options, peers }: NodeState): string {
  if (peers.size === 0)
    return 'No other member has the data. Restore it from a snapshot file: `kvorum snapshot restore`'
  const id = options.self.toString(16)
  return (
    `Replace this member: run \`kvorum member replace ${id} --endpoints=URL\` with the client URL of a healthy member, ` +
    'then run the command that it prints, with an empty data directory'
  )
}
