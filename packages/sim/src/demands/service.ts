import {
  leaseId,
  prefixRange,
  utf8,
  watchResponseBytes,
  type ClientRequest,
  type Revision,
  type WatchResponse,
} from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import { Failure } from '../invariants/failure.js'
import { Violation } from '../invariants/violation.js'
import type { SimNode } from '../node/simNode.js'
import { keyPrefix, type Area } from '../plan/plan.js'
import { Client, type Outcome } from '../workloads/client.js'
import { get, put } from '../workloads/requests.js'

/** I54: whatever single link is cut, no client goes without an answer for longer, at whichever member it asks. */
export const SERVICE_WITHIN: Micros = 3 * SECOND

/** Between an answer and the next question of one kind. */
const PAUSE = 200 * MILLISECOND
const FAULTLESS_PAUSE = 20 * MILLISECOND
/** The lease of a probe outlives every run. */
const TTL = 3_600

type Ask = (done: (outcome: Outcome) => void) => void

/**
 * At every member one client for each kind of request, asking again and again: what none of them may see is a long time
 * without success. Each has a deadline far beyond the bound, so a request that hangs counts as what it is.
 */
export class Service {
  readonly #cluster: Cluster
  readonly #isAway: (node: SimNode) => boolean
  #watchers: readonly WatchProbe[] = []
  #serial = 0
  #unanswered = 0
  #stopped = false
  /** The longest time that any probe went without success. */
  longest: Micros = 0

  /** `isAway`: that member has sent its clients elsewhere. */
  constructor(cluster: Cluster, isAway: (node: SimNode) => boolean) {
    this.#cluster = cluster
    this.#isAway = isAway
  }

  start(): void {
    const { nodes, areas, plan } = this.#cluster
    if (!plan.swarm.workload.probes) return
    this.#watchers = nodes.map(node => new WatchProbe(this.#cluster, node))
    for (const node of nodes) {
      const area = areas[node.station % areas.length]!
      const client = (kind: string): Client =>
        new Client(this.#cluster, this.#cluster.random.stream(`probe ${kind} ${node.station}`), [node])
      this.#repeat(node, 'read', this.#read(client('read'), area))
      this.#repeat(node, 'write', this.#write(client('write'), node, [area]))
      if (areas.length > 1) this.#repeat(node, 'transaction', this.#write(client('transaction'), node, areas))
      this.#repeat(node, 'lease', this.#lease(client('lease'), node))
    }
  }

  stop(): void {
    const { schedule, plan } = this.#cluster
    const { faultless, requestTimeout } = plan.swarm.workload
    this.#stopped = true
    // Healing renews the connections between members, which requests under way would take for a fault.
    if (faultless === true) schedule.runWhile(() => this.#unanswered > 0, schedule.now + 2 * requestTimeout)
    const { replicas, restartsInTurn = false } = plan.swarm.cluster
    if (faultless === true && replicas === 0 && !restartsInTurn) this.#cluster.nodes.forEach(demandNoSnapshot)
    for (const watcher of this.#watchers) watcher.stop()
  }

  #repeat(node: SimNode, kind: string, ask: Ask): void {
    const { schedule, coverage, plan } = this.#cluster
    const faultless = plan.swarm.workload.faultless === true
    let last: Micros | null = null
    const next = (): void => {
      if (this.#stopped) return
      if (this.#isAway(node)) {
        if (last !== null) last = schedule.now
        schedule.after(FAULTLESS_PAUSE, 'probe', next)
        return
      }
      this.#unanswered++
      ask(outcome => {
        this.#unanswered--
        if (faultless && last !== null) demandSuccess(node, kind, outcome)
        if (this.#stopped) return
        this.#judge(node, kind, last, outcome)
        if (outcome.kind === 'ok') {
          last = schedule.now
          coverage.mark(`service ${kind}`)
        }
        schedule.after(faultless ? FAULTLESS_PAUSE : PAUSE, 'probe', next)
      })
    }
    next()
  }

  #judge(node: SimNode, kind: string, last: Micros | null, outcome: Outcome): void {
    if (last === null) return
    const gap = this.#cluster.schedule.now - last
    this.longest = Math.max(this.longest, gap)
    if (gap <= SERVICE_WITHIN) return
    throw new Violation('I54', {
      node: node.station,
      kind,
      seconds: gap / SECOND,
      said: said(outcome),
    })
  }

  #read(client: Client, area: Area): Ask {
    const recorder = this.#cluster.histories.get(area)!
    const op = get(`${keyPrefix(area)}probe`)
    return done => client.askKv(area, recorder, { kind: 'read', op, serializable: false }, done)
  }

  #write(client: Client, node: SimNode, areas: readonly Area[]): Ask {
    const [area] = areas
    const recorder = this.#cluster.histories.get(area!)!
    return done => {
      const puts = areas.map(each => put(`${keyPrefix(each)}probe${node.station}`, `probe ${++this.#serial}`))
      const op =
        puts.length === 1 ? puts[0]! : { kind: 'txn' as const, compares: [], success: puts, failure: [] }
      client.askKv(area!, recorder, { kind: 'write', op }, outcome => {
        if (outcome.kind === 'ok')
          for (const watcher of this.#watchers) watcher.owes(outcome.result.value.header.revision)
        done(outcome)
      })
    }
  }

  #lease(client: Client, node: SimNode): Ask {
    const id = leaseId(BigInt(1_000_000 + node.station))
    const { leases } = this.#cluster.observer
    let granted = false
    return done => {
      const request: ClientRequest = granted
        ? { kind: 'leaseKeepAlive', id }
        : { kind: 'leaseGrant', id, ttl: TTL }
      client.ask(request, (outcome, call) => {
        if (outcome.kind === 'ok') {
          granted = true
          leases.renewed(id, call - 2 * MILLISECOND)
        }
        done(outcome)
      })
    }
  }
}

/** I63: while nothing breaks, no request fails, whatever is done to shards and leaders, or in a rolling restart. */
function demandSuccess({ station }: SimNode, kind: string, outcome: Outcome): void {
  if (outcome.kind !== 'ok') throw new Violation('I63', { node: station, kind, said: said(outcome) })
}

const said = (outcome: Outcome): string =>
  outcome.kind === 'ok' ? 'ok' : `${outcome.kind} ${outcome.code ?? ''}`

/** A watch of everything at one member: what anybody was told is written has to come by there in time. */
class WatchProbe {
  readonly #cluster: Cluster
  readonly #node: SimNode
  /** Acknowledged and not seen yet, in the order of their acknowledgement. */
  #owed: { readonly revision: Revision; readonly since: Micros }[] = []
  #seen: Revision = 0
  #stream: number | null
  #created = false

  constructor(cluster: Cluster, node: SimNode) {
    this.#cluster = cluster
    this.#node = node
    this.#stream = node.openStream({ receive: response => this.#receive(response), lost: () => this.stop() })
    if (this.#stream === null) return
    this.#watchFrom(this.#stream, 0)
    this.#look()
  }

  #watchFrom(stream: number, startRevision: Revision): void {
    const { areas } = this.#cluster
    const create = {
      range: prefixRange(utf8(areas.length > 1 ? 'g' : keyPrefix(areas[0]!))),
      startRevision,
      progressNotify: false,
      noPut: false,
      noDelete: false,
      prevKv: false,
      watchId: 0,
      fragment: false,
    }
    this.#node.sendWatch(stream, { kind: 'create', create })
  }

  owes(revision: Revision): void {
    if (this.#created && revision > this.#seen)
      this.#owed.push({ revision, since: this.#cluster.schedule.now })
  }

  stop(): void {
    if (this.#stream !== null) this.#node.closeStream(this.#stream)
    this.#stream = null
  }

  #receive(response: WatchResponse): void {
    const stream = this.#stream
    if (stream === null) return
    this.#node.consumed(stream, watchResponseBytes(response))
    if (response.kind === 'created') this.#created = true
    // A compaction may overtake a watch that has to read the history. The client is told so, and watches again from there.
    if (response.kind === 'canceled' && response.compactRevision > this.#seen) {
      this.#hasSeen(response.compactRevision - 1)
      this.#watchFrom(stream, response.compactRevision)
    }
    if (response.kind !== 'events') return
    this.#cluster.coverage.mark('service watch')
    this.#hasSeen(Math.max(...response.events.map(({ kv }) => kv.mod)))
  }

  #hasSeen(upTo: Revision): void {
    this.#seen = Math.max(this.#seen, upTo)
    this.#owed = this.#owed.filter(({ revision }) => revision > this.#seen)
  }

  #look(): void {
    this.#cluster.schedule.after(2 * PAUSE, 'probe', () => {
      if (this.#stream === null) return
      const [first] = this.#owed
      const late = first === undefined ? 0 : this.#cluster.schedule.now - first.since
      if (late > SERVICE_WITHIN)
        throw new Violation('I54', {
          node: this.#node.station,
          kind: 'watch',
          revision: first!.revision,
          seconds: late / SECOND,
        })
      this.#look()
    })
  }
}

/** While nothing breaks or moves, every member follows splits and merges from its logs. A snapshot of a large shard takes minutes. */
function demandNoSnapshot({ state, station }: SimNode): void {
  const snapshots = state?.counters.snapshotsInstalled ?? 0
  if (snapshots > 0) throw new Failure('a snapshot without a fault', { node: station, snapshots })
}
