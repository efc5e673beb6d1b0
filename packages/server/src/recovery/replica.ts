import type {
  AbsorbCommand,
  GroupConfig,
  GroupId,
  Millis,
  NodeId,
  Revision,
  TransactionId,
  TransactionOutcome,
} from '@kvorum/model'
import { showCommand, type Machine } from '@kvorum/machine'
import { absorbing, applyShardEntry, createGroupMachine, pendingOf, type GroupMachine } from '@kvorum/node'
import { decodeRevisions, recordOf, resolvedByLog, type Transactions } from '@kvorum/placement'
import { decodeConfig } from '@kvorum/raft'
import type { RowWriter } from '../snapshot/rowWriter.js'
import type { GroupLog } from './groupLog.js'

/** A member whose data directory is left. */
export interface Survivor {
  readonly directory: string
  readonly node: NodeId
  /** On a copy of its state store. */
  readonly rows: RowWriter
}

/** The other replicas of the same survivor. */
export interface Neighbours {
  /** A split has made it. */
  readonly add: (half: Replica) => void
  /** The frozen shard that an entry absorbs; null: the survivor does not have it. */
  readonly take: (command: AbsorbCommand, isCommitted: boolean) => Promise<Machine | null>
}

/** How a transaction over several shards ended, according to its primary. */
export interface Decision {
  readonly id: TransactionId
  readonly outcome: TransactionOutcome
  /** False: another log may have replaced its entry. */
  readonly isCommitted: boolean
}

/** One survivor's copy of a shard, to which entries are applied without a cluster. */
export class Replica {
  readonly survivor: Survivor
  readonly shard: Machine
  readonly #machine: GroupMachine
  /** The replica whose log made this one by a split that may never have been committed. */
  readonly doubtfulParent: Replica | null
  /** Those in its store and in its log, even if a later entry has forgotten them. */
  readonly decisions: Decision[]
  hasWholeLog = false
  lastTime: Millis = 0
  /** Up to this revision it has exactly the writes that the shard committed. */
  exactUpTo: Revision = 0
  /** The last committed configuration and those after it: any of them may have been in force at the end. */
  configs: readonly GroupConfig[] = []

  constructor(survivor: Survivor, shard: Machine, doubtfulParent: Replica | null = null) {
    this.survivor = survivor
    this.shard = shard
    this.doubtfulParent = doubtfulParent
    const config =
      shard.config.length === 0 ? null : { index: shard.configIndex, value: decodeConfig(shard.config) }
    this.#machine = {
      ...createGroupMachine('shard'),
      shard,
      config,
      revisions: decodeRevisions(shard.revisions.bytes()),
    }
    this.decisions = this.transactions.records.map(({ id, outcome }) => ({ id, outcome, isCommitted: true }))
    this.#noteCommitted()
    if (doubtfulParent !== null) this.exactUpTo = doubtfulParent.exactUpTo
  }

  get group(): GroupId {
    return this.shard.group
  }

  get transactions(): Transactions {
    return this.#machine.revisions.transactions
  }

  /** Applies the whole log: a client may have been answered for any entry. False: it ends at a merge that cannot be repeated. */
  async replay({ entries, commit, isWhole, lastTime }: GroupLog, others: Neighbours): Promise<boolean> {
    for await (const entry of entries) {
      const pending = pendingOf('shard', entry)
      const isCommitted = entry.index <= commit
      const absorbed = absorbing(this.#machine, pending)
      if (absorbed !== null) pending.right = await others.take(absorbed, isCommitted)
      if (absorbed !== null && pending.right === null) return false
      const right = await this.#apply(pending)
      const { command } = pending
      if (command?.kind === 'decide') this.#noteDecision(command.id, isCommitted)
      // It is sent only after the decision was committed.
      if (command?.kind === 'end' && command.outcome.kind === 'commit')
        this.decisions.push({ id: command.id, outcome: command.outcome, isCommitted: true })
      if (isCommitted) this.#noteCommitted()
      if (right !== null) others.add(new Replica(this.survivor, right, isCommitted ? null : this))
    }
    this.hasWholeLog = isWhole
    this.lastTime = lastTime
    return true
  }

  /** Carries out a command that the log no longer received. */
  async append(data: Uint8Array): Promise<void> {
    const { applied, appliedTerm } = this.shard
    await this.#apply(
      pendingOf('shard', { index: applied + 1, term: appliedTerm, kind: 'normal', time: 0, data }),
    )
  }

  /** Returns the right half if the entry split the shard. */
  async #apply(pending: ReturnType<typeof pendingOf>): Promise<Machine | null> {
    const { entry } = pending
    const { rows } = this.survivor
    const outcome = await rows.run(applyShardEntry(this.#machine, rows.overlay, pending))
    if (outcome.kind === 'worked') showCommand(outcome.worked)
    if (entry.kind === 'config') {
      const value = decodeConfig(entry.data)
      this.#machine.config = { index: entry.index, value }
      this.configs = [...this.configs, value]
    }
    return outcome.kind === 'split' ? outcome.right : null
  }

  #noteDecision(id: TransactionId, isCommitted: boolean): void {
    const record = recordOf(this.transactions, id)
    if (record !== undefined) this.decisions.push({ id, outcome: record.outcome, isCommitted })
  }

  #noteCommitted(): void {
    const { config } = this.#machine
    this.configs = config === null ? [] : [config.value]
    this.exactUpTo = Math.max(
      resolvedByLog(this.transactions, this.shard.revision),
      this.shard.compactRevision,
    )
  }
}
