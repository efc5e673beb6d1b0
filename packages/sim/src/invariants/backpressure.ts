import { entryBytes, type Entry, type GroupId } from '@kvorum/model'
import type { NodeState } from '@kvorum/node'
import type { Raft } from '@kvorum/raft'
import { check } from './violation.js'

/** A wrong total of watch responses stays wrong, so it need not be checked in every turn. */
const RECOUNT_EVERY = 101

/** I58: work that cannot be done yet is refused or held back, and never piles up beyond the configured limits. */
export class Backpressure {
  /** Commands that each leader has accepted and not committed, counted here and not taken from its own figure. */
  readonly #uncommitted = new WeakMap<Raft, readonly Entry[]>()
  #turns = 0

  /** After a turn of any node. */
  node({ calls, hub, options }: NodeState): void {
    const requests = calls.byRequest.size
    const limit = options.limits.pendingRequestsMax
    check(requests <= limit, 'I58', () => ({ member: options.name, requests, limit }))
    if (++this.#turns % RECOUNT_EVERY !== 0) return
    const queued = [...hub.streams.values()].reduce((sum, { queuedBytes }) => sum + queuedBytes, 0)
    check(queued === hub.queuedBytes, 'I58', () => ({
      member: options.name,
      queued,
      counted: hub.queuedBytes,
    }))
  }

  /** After a turn of a leader, with the entries that it appended. */
  leader(group: GroupId, raft: Raft, appended: readonly Entry[]): void {
    const limit = raft.options.inflightAppendsMax
    for (const { id: follower, inflight } of raft.progress.values())
      check(inflight.length <= limit, 'I58', () => ({ group, follower, appends: inflight.length, limit }))
    if (appended.length > 0) this.#accepted(group, raft, appended)
  }

  #accepted(group: GroupId, raft: Raft, appended: readonly Entry[]): void {
    const isOpen = ({ kind, term, index }: Entry): boolean =>
      kind === 'normal' && term === raft.term && index > raft.commit
    const earlier = (this.#uncommitted.get(raft) ?? []).filter(isOpen)
    const all = [...earlier, ...appended.filter(isOpen)]
    this.#uncommitted.set(raft, all)
    // A single batch may have any size.
    if (earlier.length === 0 || earlier.length === all.length) return
    const uncommittedBytes = all.reduce((sum, entry) => sum + entryBytes(entry), 0)
    const limit = raft.options.uncommittedBytesMax
    check(uncommittedBytes <= limit, 'I58', () => ({ group, uncommittedBytes, limit }))
  }
}
