import type { Millis, NodeId, Revision, StoreHash } from '@kvorum/model'
import { openCall } from '../calls/calls.js'
import { canForwardTo, forwardCall } from '../calls/forwarding.js'
import { hashShard } from '../reads/hashing.js'
import type { Group, Turn } from '../state/state.js'
import { judgeHashes, type HashVerdict } from './hashVerdict.js'

/**
 * The data of one shard on all its members, compared at one revision:
 *
 *     own hash --> at which revision --> ask every other member for its hash there --> verdict
 */
export interface Comparison {
  own: StoreHash | null
  /** This member's own hash could not be made. */
  failed: boolean
  /** Whom it is asked of; nobody before the own hash is there. */
  asked: readonly NodeId[]
  /** Null: no hash came, and none will. */
  readonly answers: Map<NodeId, StoreHash | null>
  /** Members that last refused because they were computing other hashes. Their answer is null until they are asked again. */
  readonly busy: Set<NodeId>
  /** Some member has been asked again for that reason. */
  foundBusy: boolean
  /** How long each of them is waited for, and until when; 0: nobody was asked yet. */
  readonly patienceMs: Millis
  until: Millis
}

/** Null: as many hashes as a node may make are under way. `revision` 0: the newest. */
export function beginComparison(
  turn: Turn,
  group: Group,
  revision: Revision,
  patienceMs: Millis,
): Comparison | null {
  const comparison: Comparison = {
    own: null,
    failed: false,
    asked: [],
    answers: new Map(),
    busy: new Set(),
    foundBusy: false,
    patienceMs,
    until: 0,
  }
  const begun = hashShard(turn, group, revision, (later, result) => {
    if (result?.ok !== true) comparison.failed = true
    else askMembers(later, group, comparison, result.value)
  })
  return begun ? comparison : null
}

function askMembers(turn: Turn, group: Group, comparison: Comparison, own: StoreHash): void {
  const { state } = turn
  comparison.own = own
  const members = new Set((group.raft?.config.replicas ?? []).map(({ node }) => node))
  members.delete(state.options.self)
  comparison.asked = [...members]
  comparison.until = turn.now + comparison.patienceMs
  for (const node of members) askMember(turn, group, comparison, node)
}

function askMember(turn: Turn, group: Group, comparison: Comparison, node: NodeId): void {
  const { own, answers, busy, until } = comparison
  const origin = { kind: 'hash', node, answers, busy } as const
  const request = { kind: 'hashKv', revision: own!.revision } as const
  const call = canForwardTo(turn.state, node) ? openCall(turn, origin, request, until) : null
  if (call === null) {
    answers.set(node, null)
    return
  }
  call.group = group.id
  forwardCall(turn, call, group.id, node)
}

/** Asks those again that were too busy, until the comparison's time is up. */
export function askBusyMembers(turn: Turn, group: Group, comparison: Comparison): void {
  if (turn.now >= comparison.until) return
  const members = [...comparison.busy]
  comparison.busy.clear()
  for (const node of members) {
    comparison.foundBusy = true
    comparison.answers.delete(node)
    askMember(turn, group, comparison, node)
  }
}

export const isAnswered = ({ own, asked, answers }: Comparison): boolean =>
  own !== null && answers.size === asked.length

/** Of what is known so far: who has not answered yet counts as unknown. Null: not even the own hash is. */
export function verdictOf(
  turn: Pick<Turn, 'state'>,
  group: Group,
  { own, asked, answers }: Comparison,
): HashVerdict | null {
  const { config } = group.raft ?? {}
  if (own === null || config === undefined) return null
  const voting = new Set([...config.voters, ...config.outgoing])
  const voters = new Set(config.replicas.filter(({ id }) => voting.has(id)).map(({ node }) => node))
  const { self } = turn.state.options
  // A member that joined after the others were asked is unknown too, or its silence would count against this one.
  const others = new Map([...asked, ...voters].map(node => [node, answers.get(node) ?? null]))
  others.delete(self)
  return judgeHashes({ node: self, hash: own }, others, voters)
}
