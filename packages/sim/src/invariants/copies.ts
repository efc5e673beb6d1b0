import { fromUtf8, rangeContains, type GroupId, type KeyRange } from '@kvorum/model'
import type { NodeState } from '@kvorum/node'
import type { Station } from '../network/partition.js'
import type { SwarmOptions } from '../plan/swarm.js'
import { check } from './violation.js'

interface Copy {
  readonly group: GroupId
  readonly range: KeyRange
  readonly voters: number
}

/**
 * I68: no replica gives up its rows for a snapshot or a merge while they are the second copy of a key. A node that is down, or
 * still loading, counts with what it had before.
 */
export class Copies {
  readonly #held = new Map<Station, readonly Copy[]>()

  look(station: Station, state: NodeState): void {
    const now = copiesOf(state)
    if (now === null) return
    const before = this.#held.get(station) ?? []
    this.#held.set(station, now)
    for (const { group, range, voters } of before) {
      if (now.some(copy => copy.range === range)) continue
      // An operator may move a shard to fewer members.
      const isMoved = (state.replicas.retired.get(group)?.group ?? null) !== null
      if (voters >= 3 && !isMoved) this.#checkGivenUp(state, range, now)
    }
  }

  #checkGivenUp({ options }: NodeState, range: KeyRange, kept: readonly Copy[]): void {
    const held = [...this.#held.values()]
    // The number of copies changes only at these keys.
    const bounds = held.flat().flatMap(copy => [copy.range.start, copy.range.end ?? range.start])
    for (const key of [range.start, ...bounds]) {
      if (!rangeContains(range, key) || holds(kept, key)) continue
      const copies = held.filter(each => holds(each, key)).length
      check(copies >= 2, 'I68', () => ({ member: options.name, key: fromUtf8(key), copies }))
    }
  }
}

/** Null: the node is still loading. */
function copiesOf({ groups, dormant }: NodeState): Copy[] | null {
  if (dormant.search === 'running') return null
  const copies: Copy[] = []
  for (const { id, range, machine, raft } of groups.values()) {
    if (range === null || machine.installing) continue
    if (machine.shard === null) return null
    copies.push({ group: id, range: machine.shard.range, voters: raft?.config.voters.length ?? 0 })
  }
  return copies
}

const holds = (copies: readonly Copy[], key: Uint8Array): boolean =>
  copies.some(({ range }) => rangeContains(range, key))

/** Whether shards begin with three replicas or more, and no fault takes a copy away. */
export function keepsCopies({ cluster, faults: { disk, wipe, membership } }: SwarmOptions): boolean {
  const isDamaged = disk.bitRotChance > 0 || (disk.sectorChance ?? 0) > 0 || disk.rowRotChance > 0
  const replicas = cluster.replicas > 0 ? cluster.replicas : cluster.nodes
  return replicas >= 3 && !isDamaged && wipe.every === 0 && membership.every === 0
}
