import {
  META_GROUP,
  type Entry,
  type GroupId,
  type NodeId,
  type Revision,
  type RevisionEvents,
} from '@kvorum/model'
import type { ShardDescriptor } from '@kvorum/placement'
import { decodeConfig } from '@kvorum/raft'
import { Truth } from '../check/kvView.js'
import { Failure } from '../invariants/failure.js'
import { votingNodes, type Ledger } from '../invariants/ledger.js'
import type { EntryMark } from '../invariants/observation.js'
import { createOutcomes } from '../invariants/transactionEnds.js'
import { check } from '../invariants/violation.js'
import { GroundTruth } from './groundTruth.js'

/** The committed logs of all groups and what they say, those included that splits have made. */
export class Truths {
  /** What all groups wrote, as far as any replica has applied it, where there is one order over them. */
  readonly whole: Truth | null
  readonly #born = new Map<GroupId, GroundTruth>()
  /** Also of groups that are born in this very moment. */
  readonly #entries = new Map<GroupId, Map<string, Entry>>()

  constructor(
    shards: readonly ShardDescriptor[],
    options: { readonly oneOrder: boolean; readonly oracle: boolean },
  ) {
    this.whole = options.oneOrder ? new Truth() : null
    const outcomes = createOutcomes()
    this.#born.set(META_GROUP, new GroundTruth(META_GROUP, { range: null, outcomes }))
    for (const { group, range, replicas } of shards) {
      const voters = replicas.map(({ node }) => node)
      this.#born.set(group, new GroundTruth(group, { range, oracle: options.oracle, voters, outcomes }))
    }
  }

  /** Those that have not been absorbed. */
  get all(): readonly GroundTruth[] {
    return [...this.#born.values()].filter(({ isAbsorbed }) => !isAbsorbed)
  }

  /** Those that were absorbed, too. */
  get ever(): readonly GroundTruth[] {
    return [...this.#born.values()]
  }

  get shards(): readonly GroundTruth[] {
    return this.all.filter(({ range }) => range !== null)
  }

  get(group: GroupId): GroundTruth {
    const known = this.#born.get(group)
    if (known === undefined) throw new Failure('a group that no log has made', { group })
    return known
  }

  /** I67: a removed member has been told to stop for good. */
  dismissed(member: NodeId, ledger: Ledger): void {
    for (const truth of this.shards) {
      const voters = this.#committedVoters(truth, ledger)
      check(!voters.includes(member), 'I67', () => ({ member, group: truth.group, voters: voters.join(' ') }))
    }
  }

  /** A configuration is final once it is committed, even if stalled stores keep every replica from applying it. */
  #committedVoters({ group, applied, voters }: GroundTruth, ledger: Ledger): readonly NodeId[] {
    const { committed } = ledger.group(group)
    let newest = voters
    for (let index = applied + 1; committed.has(index); index++) {
      const entry = this.entryOf(group, committed.get(index)!.entry)
      if (entry?.kind === 'config') newest = votingNodes(decodeConfig(entry.data))
    }
    return newest
  }

  born(right: GroundTruth): void {
    this.#born.set(right.group, right)
  }

  /** An entry was seen in some replica's log. */
  remember(group: GroupId, entry: Entry): void {
    let entries = this.#entries.get(group)
    if (entries === undefined) this.#entries.set(group, (entries = new Map()))
    entries.set(`${entry.index} ${entry.term}`, entry)
  }

  entryOf(group: GroupId, { index, term }: EntryMark): Entry | undefined {
    return this.#entries.get(group)?.get(`${index} ${term}`)
  }

  wrote(change: RevisionEvents): void {
    this.whole?.add(change)
  }

  /** One group has; the others will, or have long ago. */
  compacted(revision: Revision): void {
    this.whole?.compact(revision)
  }
}
