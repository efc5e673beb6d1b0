import {
  nodeId,
  type ClusterEvent,
  type ClusterEvents,
  type ClusterReport,
  type KvNode,
  type Level,
  type Member,
  type MemberOverview,
  type MemberReport,
  type ShardOverview,
  type ShardsView,
} from '@kvorum/model'
import { writtenBytes } from '../http/kv/bytes.js'
import type { DiskTimes } from '../metrics/disk.js'
import type { Questions } from '../node/questions.js'
import { fileSystemOf, type FileSystem } from '../node/roomNeeds.js'
import { answerOfTimes } from '../past/clusterTimes.js'
import type { RevisionTimes } from '../past/revisionTimes.js'
import type { Quotas } from '../quotas/quotas.js'
import type { TlsStatus } from '../tls/setup.js'
import { diagnose, markedShards } from './diagnosis.js'
import type { EventLog } from './eventLog.js'
import { ownReport } from './ownReport.js'
import type { VitalsMeter } from './vitals.js'

/** Where it has that from which is not the node's. */
export interface OverviewSources {
  readonly disk: DiskTimes
  readonly questions: Questions
  readonly events: EventLog
  readonly times: RevisionTimes
  readonly tls: () => TlsStatus
  /** Null: there are none. */
  readonly quotas: Quotas | null
}

/** How the last scheduled backup went. */
type BackupState = Required<Pick<MemberReport, 'backupFailure' | 'backupLeftOut'>>

/** Who takes longer is shown as silent. */
const ANSWER_MS = 800
/** Several who ask at the same time cost as much as one. */
const FRESH_MS = 200
const ELECTIONS_MS = 900_000
const UNKNOWN_DISK: FileSystem = { freeBytes: 0, bytes: 0 }
/** The level that brought questions between members. */
const ANSWERS: Level = 5
/** Of one member. */
export const EVENTS_MAX = 500

/** What the members tell of themselves, gathered by whichever is asked: see model's report.ts. */
export class Overview {
  readonly #node: KvNode
  readonly #dataDir: string | null
  readonly #vitals: VitalsMeter
  readonly #questions: Questions
  readonly #events: EventLog
  readonly #times: RevisionTimes
  readonly #tls: () => TlsStatus
  readonly #quotas: Quotas | null
  #backups: BackupState = { backupFailure: null, backupLeftOut: null }
  #latest: { readonly at: number; readonly report: Promise<ClusterReport> } | null = null

  constructor(
    node: KvNode,
    dataDir: string | null,
    vitals: VitalsMeter,
    { questions, events, times, tls, quotas }: Omit<OverviewSources, 'disk'>,
  ) {
    this.#node = node
    this.#dataDir = dataDir
    this.#vitals = vitals
    this.#questions = questions
    this.#events = events
    this.#times = times
    this.#tls = tls
    this.#quotas = quotas
    questions.answer = question => this.#answer(question)
  }

  close(): void {
    this.#vitals.close()
  }

  setBackupState(state: BackupState): void {
    this.#backups = state
  }

  cluster(): Promise<ClusterReport> {
    const now = performance.now()
    if (this.#latest === null || now - this.#latest.at > FRESH_MS)
      this.#latest = { at: now, report: this.#gather() }
    return this.#latest.report
  }

  /** The newest `limit` of each member, oldest first. */
  async events(limit: number): Promise<ClusterEvents> {
    const told = await this.askEach<ClusterEvent[]>(`events ${limit}`)
    return {
      events: told
        .flatMap(({ member: { id, name }, value }) =>
          (value ?? []).map(event => ({ ...event, member: id.toString(16), memberName: name })),
        )
        .sort((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : a.number - b.number)),
      silent: told.filter(({ value }) => value === null).map(({ member }) => nameOf(member)),
    }
  }

  /** Those that say they serve, and those of an older release that are connected. */
  async readyMembers(): Promise<readonly Member[]> {
    const told = await this.askEach<boolean>('ready')
    return told.filter(({ value, isOlder }) => value ?? isOlder).map(({ member }) => member)
  }

  /** What each member answers, this one too. */
  askEach<Value>(question: string): Promise<(Heard<Value> & { readonly member: Member })[]> {
    return Promise.all(
      this.#node.members().map(async member => ({ member, ...(await this.ask<Value>(member, question)) })),
    )
  }

  others(): readonly Member[] {
    return this.#node.members().filter(({ id }) => id !== this.#node.self)
  }

  async #answer(question: string): Promise<string> {
    const ofTimes = answerOfTimes(this.#times, question)
    if (ofTimes !== undefined) return ofTimes
    const [, limit] = /^events (\d{1,6})$/.exec(question) ?? []
    if (question === 'ready') return JSON.stringify(this.#node.status().ready)
    if (question === 'report') return JSON.stringify(await this.#own())
    return limit === undefined ? '' : this.#events.asJson(Math.min(Number(limit), EVENTS_MAX))
  }

  async #own(): Promise<MemberReport> {
    const report = ownReport(
      this.#node,
      this.#vitals,
      this.#dataDir === null ? UNKNOWN_DISK : await fileSystemOf(this.#dataDir).catch(() => UNKNOWN_DISK),
      this.#tls(),
      this.#quotas?.uses() ?? [],
    )
    return { ...report, lastDamage: this.#events.lastDamage(), ...this.#backups }
  }

  async #gather(): Promise<ClusterReport> {
    const node = this.#node
    const { alarms, metaVoters = [] } = node.status()
    const members = await Promise.all(node.members().map(member => this.#overviewOf(member)))
    const view = node.shards()
    const facts = {
      cluster: node.cluster.toString(16),
      time: new Date().toISOString(),
      answeredBy: node.self.toString(16),
      members: members.sort((a, b) => (a.name < b.name ? -1 : 1)),
      shards: this.#shards(view, leadersIn(members)),
      alarms: alarms.map(({ member, alarm }) => ({
        member: member.toString(16),
        alarm: alarm === 'noSpace' ? 'NOSPACE' : 'CORRUPT',
      })),
    }
    const elections = this.#events.electionsSince(Date.now() - ELECTIONS_MS)
    const known = { plan: node.shardPlan(), elections, metaVoters: metaVoters.map(id => id.toString(16)) }
    const all = { ...facts, ...known, movingFrom: movingFrom(view) }
    return { ...facts, shards: markedShards(all), findings: diagnose(all) }
  }

  async #overviewOf(member: Member): Promise<MemberOverview> {
    const { value, ...why } = await this.ask<MemberReport>(member, 'report')
    return {
      id: member.id.toString(16),
      name: member.name,
      clientUrls: member.clientUrls,
      peerUrls: member.peerUrls,
      isLearner: member.learner,
      ...(member.zone === undefined ? {} : { zone: member.zone }),
      report: value,
      ...why,
    }
  }

  async ask<Value>(member: Pick<Member, 'id'>, question: string): Promise<Heard<Value>> {
    if (member.id === this.#node.self) return heard(await this.#answer(question))
    const { peers } = this.#node.status()
    const peer = peers.find(each => each.node === member.id)
    // An older relay could not read the question.
    const relay = peers.find(({ node, level }) => node === peer?.through && level >= ANSWERS)
    if (peer === undefined || (!peer.connected && relay === undefined))
      return { value: null, silence: 'there is no connection to it' }
    if (peer.level < ANSWERS)
      return {
        value: null,
        silence: 'it runs an older release, which does not report its status',
        isOlder: true,
      }
    const through = relay === undefined ? null : nodeId(relay.node)
    return heard(await this.#questions.ask(nodeId(member.id), question, ANSWER_MS, through))
  }

  /** `told`: who says that it leads which shard. The node knows that of a shard elsewhere only while it sends requests there. */
  #shards(view: ShardsView | null, told: ReadonlyMap<number, string>): ShardOverview[] {
    return (view?.shards ?? []).map(({ group, range, leader, replicas, logicalBytes, operation }) => ({
      id: group,
      from: writtenBytes(range.start),
      to: range.end === null ? null : writtenBytes(range.end),
      leader: leader === 0n ? (told.get(group) ?? '') : leader.toString(16),
      replicas: replicas.map(id => id.toString(16)),
      dataBytes: logicalBytes,
      operation: operation.kind,
    }))
  }
}

export interface Heard<Value> {
  readonly value: Value | null
  /** Why there is none. */
  readonly silence: string
  readonly isOlder?: true
}

const heard = <Value>(answer: string | null): Heard<Value> =>
  answer === null || answer === ''
    ? { value: null, silence: 'it did not respond in time' }
    : { value: JSON.parse(answer) as Value, silence: '' }

const leadersIn = (members: readonly MemberOverview[]): Map<number, string> =>
  new Map(
    members.flatMap(({ id, report }) =>
      (report?.replicas ?? []).filter(({ isLeader }) => isLeader).map(({ shard }) => [shard, id] as const),
    ),
  )

const movingFrom = (view: ShardsView | null): Map<number, string[]> =>
  new Map(
    (view?.shards ?? []).flatMap(({ group, operation }) =>
      operation.kind === 'move' ? [[group, operation.from.map(id => id.toString(16))] as const] : [],
    ),
  )

const nameOf = ({ name, id }: Member): string => (name === '' ? id.toString(16) : name)
