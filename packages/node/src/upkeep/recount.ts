import { isCounted, measureShard, type Machine } from '@kvorum/machine'
import { COMMAND_KINDS, type Epoch, type Index, type Term } from '@kvorum/model'
import type { Call } from '../calls/calls.js'
import { proposeOwn } from '../calls/ownCommands.js'
import { hasState, isFrozen } from '../state/groupMachine.js'
import { leads, mayUse } from '../state/membership.js'
import type { Group, NodeState, Turn } from '../state/state.js'
import { takeReadView } from '../store/readView.js'
import { runTask } from '../store/tasks.js'
import { bytesHeld, ROOMY_SHARE } from '../state/shardQuota.js'

/**
 * A split gives each half of a shard half of the bytes that the quota counts. The half that really has less keeps bytes that no
 * compaction frees. So once this node has used half of its quota, it reads each such shard that it leads, one at a time, and
 * proposes the difference. Then it reads the shard again, because a compaction in between may have changed the difference.
 *
 *     unread --> reading --> right
 *        ^          |
 *        |          v
 *        +-- proposed <-- wrong
 */
export interface Recounts {
  /** Stays on: correcting the first shard may take the node below half again. */
  isOn: boolean
  isReading: boolean
  /** The last correction that this node proposed. There is one at a time. */
  call: Call | null
  readonly ofGroup: WeakMap<Group, Recount>
}

/** Holds for one leadership and one shape of the shard. */
interface Recount {
  readonly term: Term
  readonly epoch: Epoch
  step:
    /** An earlier correction may be in the log up to `after`. */
    | { readonly kind: 'unread'; readonly after: Index }
    | { readonly kind: 'reading' | 'proposed' | 'right' }
    | { readonly kind: 'wrong'; readonly missing: number }
}

export const createRecounts = (): Recounts => ({
  isOn: false,
  isReading: false,
  call: null,
  ofGroup: new WeakMap(),
})

const RECOUNTS_FROM_LEVEL = COMMAND_KINDS.levels['recount']!
/** The epoch of a shard that was never split or merged. */
const FIRST_EPOCH: Epoch = 1
/** A smaller share of the quota is not worth reading the shard again. */
const LEAST_PIECE_SHARE = 1 / 128

/** Part of the duties. */
export function driveRecounts(turn: Turn, share: Iterable<Group>): void {
  const { state } = turn
  const { quotaBytes } = state.options.maintenance
  if (quotaBytes === 0) return
  state.recounts.isOn ||= bytesHeld(state) > quotaBytes / 2
  if (!state.recounts.isOn) return
  for (const group of share) {
    const { shard } = group.machine
    if (shard === null || shard.epoch === FIRST_EPOCH) continue
    if (leads(group) && hasState(group) && !isFrozen(group.machine)) driveRecount(turn, group, shard)
  }
}

function driveRecount(turn: Turn, group: Group, shard: Machine): void {
  const { recounts } = turn.state
  if (!mayUse(turn.state, RECOUNTS_FROM_LEVEL) || recounts.call?.done === false) return
  const recount = recountOf(recounts, group, shard)
  const { step } = recount
  if (step.kind === 'wrong') correct(turn, group, recount, step.missing)
  else if (step.kind === 'proposed') recount.step = unread(group)
  else if (step.kind === 'unread' && shard.applied >= step.after && isCounted(shard) && !recounts.isReading)
    read(turn, group, shard, recount)
}

function recountOf({ ofGroup }: Recounts, group: Group, { epoch }: Machine): Recount {
  const known = ofGroup.get(group)
  if (known?.term === group.ledTerm && known.epoch === epoch) return known
  const recount: Recount = { term: group.ledTerm, epoch, step: unread(group) }
  ofGroup.set(group, recount)
  return recount
}

const unread = ({ raft }: Group): Recount['step'] => ({ kind: 'unread', after: raft?.lastIndex ?? 0 })

function read(turn: Turn, group: Group, shard: Machine, recount: Recount): void {
  const { recounts } = turn.state
  const { logicalBytes: counted } = shard
  const { reader, view } = takeReadView(turn, shard)
  const end = (step: Recount['step']): void => {
    recounts.isReading = false
    recount.step = step
  }
  recounts.isReading = true
  recount.step = { kind: 'reading' }
  runTask(turn, {
    group: group.id,
    view,
    step: measureShard(reader),
    done: (_, { bytes }) =>
      end(bytes === counted ? { kind: 'right' } : { kind: 'wrong', missing: bytes - counted }),
    failed: () => end(unread(group)),
    isOver: () => group.ledTerm !== recount.term || shard.epoch !== recount.epoch,
    holdsLayers: false,
  })
}

function correct(turn: Turn, group: Group, recount: Recount, missing: number): void {
  const bytes = missing < 0 ? missing : mayBeAdded(turn.state, missing)
  if (bytes === 0) return
  turn.state.recounts.call = proposeOwn(turn, group, null, { kind: 'recount', bytes })
  recount.step = { kind: 'proposed' }
}

/**
 * The other half may still count the bytes that are missing here, and counting them twice must not raise NOSPACE. Each member
 * may be adding some at this moment, so each takes only its share of the room.
 */
function mayBeAdded(state: NodeState, missing: number): number {
  const { quotaBytes } = state.options.maintenance
  const room = Math.floor((quotaBytes * ROOMY_SHARE - bytesHeld(state)) / (state.peers.size + 1))
  if (missing <= room) return missing
  return room < quotaBytes * LEAST_PIECE_SHARE ? 0 : room
}
