import { fromUtf8, rangeContains, type KeyRange, type NodeId } from '@kvorum/model'
import type { NodeState } from '@kvorum/node'
import { configAt, type Raft } from '@kvorum/raft'
import type { SwarmOptions } from '../plan/swarm.js'
import { check } from './violation.js'

interface Copy {
  readonly range: KeyRange
  /** Of its shard, as far as this replica knows. */
  readonly voters: number
}

interface Holder {
  readonly name: string
  readonly copies: readonly Copy[]
}

/**
 * I68: no replica gives up its rows while they are the second copy of a key, unless the shard has a single voter. It may do so for a
 * snapshot, a merge or a move, or because its member was removed. A node that is down, or still loading, counts with what it had before.
 */
export class Copies {
  readonly #holders = new Map<NodeId, Holder>()
  /** These still count: the others could not know that what they had been promised is gone. */
  readonly #wiped: Copy[] = []
  readonly #dismissed = new Set<NodeId>()

  look(state: NodeState): void {
    if (this.#dismissed.has(state.options.self)) return
    const copies = copiesOf(state)
    if (copies !== null) this.#change(state.options.self, { name: state.options.name, copies })
  }

  /** A removed member has stopped. If it is started again, it is of no use to anybody. */
  dismissed(member: NodeId): void {
    this.#dismissed.add(member)
    const holder = this.#holders.get(member)
    if (holder !== undefined) this.#change(member, { name: holder.name, copies: [] })
  }

  wiped(member: NodeId): void {
    this.#wiped.push(...(this.#holders.get(member)?.copies ?? []))
    this.#holders.delete(member)
  }

  #change(member: NodeId, holder: Holder): void {
    const before = this.#holders.get(member)?.copies ?? []
    this.#holders.set(member, holder)
    for (const copy of before)
      if (!holder.copies.some(({ range }) => range === copy.range)) this.#checkGivenUp(holder, copy)
  }

  #checkGivenUp({ name, copies: kept }: Holder, { range, voters }: Copy): void {
    const all = [...this.#wiped, ...[...this.#holders.values()].flatMap(({ copies }) => copies)]
    // The number of copies changes only at these keys.
    const bounds = all.flatMap(copy => [copy.range.start, copy.range.end ?? range.start])
    for (const key of [range.start, ...bounds]) {
      if (!rangeContains(range, key) || withKey(kept, key).length > 0) continue
      const left = withKey(all, key)
      const needed = Math.min(2, voters, ...left.map(copy => copy.voters))
      check(left.length >= needed, 'I68', () => ({ member: name, key: fromUtf8(key), copies: left.length }))
    }
  }
}

/** Null: the node is still loading. */
function copiesOf({ groups, dormant }: NodeState): Copy[] | null {
  if (dormant.search === 'running') return null
  const copies: Copy[] = []
  for (const { range, machine, raft } of groups.values()) {
    if (range === null || machine.installing) continue
    if (machine.shard === null) return null
    copies.push({ range: machine.shard.range, voters: raft === null ? 0 : votersOf(raft) })
  }
  return copies
}

/** A learner does not count while its promotion is only proposed: it withholds its answer until it has a copy. */
const votersOf = (raft: Raft): number =>
  Math.min(raft.config.voters.length, configAt(raft, raft.commit).voters.length)

const withKey = (copies: readonly Copy[], key: Uint8Array): Copy[] =>
  copies.filter(({ range }) => rangeContains(range, key))

/** Whether no fault damages a copy. */
export const keepsCopies = ({ faults: { disk } }: SwarmOptions): boolean =>
  disk.bitRotChance === 0 && (disk.sectorChance ?? 0) === 0 && disk.rowRotChance === 0
