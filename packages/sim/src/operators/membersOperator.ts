import {
  META_GROUP,
  nodeId,
  type ClientRequest,
  type GroupConfig,
  type NodeId,
  type ReplicaId,
} from '@kvorum/model'
import { encodeMetaCommand, type MemberCommand } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import { Failure } from '../invariants/failure.js'
import { isQuorum } from '../invariants/ledger.js'
import type { MembersAt } from '../invariants/members.js'
import { urlOf } from '../node/addresses.js'
import { stationOf } from '../node/nodeConfig.js'
import type { SimNode } from '../node/simNode.js'
import { Client, type Outcome } from '../workloads/client.js'
import type { Merger } from './merger.js'
import type { Splitter } from './splitter.js'

type Step =
  | 'add'
  | 'learner'
  | 'promote'
  | 'remove'
  | 'update'
  | 'moveLeader'
  | 'replace'
  | 'return'
  | 'away'
  | 'splitAndRemove'
  | 'mergeAndRemove'
  | 'stallAndRemove'

const STEPS: readonly Step[] = [
  'add',
  'add',
  'learner',
  'promote',
  'promote',
  'remove',
  'remove',
  'update',
  'moveLeader',
  'replace',
  'return',
]

/** Where shards have fewer replicas than there are members. */
const STEPS_WHERE_PLACED: readonly Step[] = [...STEPS, 'away', 'away']

/** Longer than it takes to be replaced as a dead node. */
const AWAY: readonly [Micros, Micros] = [6 * SECOND, 14 * SECOND]

const STALLS_FOR = 4 * SECOND
const VOTERS_MAX = 6
const FOLLOW_EVERY = 200 * MILLISECOND

/**
 * Changes the members while everything else goes wrong, one thing or several at once, as one does who looks before
 * each step but cannot see what is under way. It never takes away so much that nobody could go on.
 */
export class MembersOperator {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #splitter: Splitter
  readonly #merger: Merger
  /** Removals whose end is not known, of each member: it may have been asked for more than once. */
  readonly #doubtful = new Map<NodeId, number>()
  readonly #refused = new Set<NodeId>()
  #stopped = false
  #moves = 0

  constructor(cluster: Cluster, splitter: Splitter, merger: Merger) {
    this.#merger = merger
    this.#splitter = splitter
    this.#cluster = cluster
    this.#random = cluster.random.stream('members operator')
  }

  start(): void {
    const { every } = this.#cluster.plan.swarm.faults.membership
    const { pairs } = this.#cluster.plan.swarm.cluster
    if (every === 0) return
    const next = (): void => {
      this.#cluster.schedule.after(this.#random.exponential(every) + 1, 'operator', () => {
        if (this.#stopped) return
        const times = this.#random.chance(0.25) && pairs !== true ? this.#random.int(2, 3) : 1
        for (let i = 0; i < times; i++) this.#act(this.#choose())
        next()
      })
    }
    next()
  }

  /** No more changes; what is still decided of those under way is followed. */
  finish(): void {
    this.#stopped = true
    if (this.#cluster.plan.spares > 0) this.#follow()
  }

  /** Who was let in starts now, whoever was forgotten on the way; everybody is found where the log says. */
  #follow(): void {
    const { nodes, world, observer, schedule } = this.#cluster
    schedule.after(FOLLOW_EVERY, 'operator', () => this.#follow())
    const removed = this.#cluster.leaderOf(META_GROUP)?.state?.groups.get(META_GROUP)?.machine.meta
      ?.membership.removed
    for (const { node, peerUrls } of removed ?? []) world.addresses.move(peerUrls[0]!, stationOf(node))
    for (const { node, urls } of observer.members.latest.members) {
      const moves = world.addresses.at(urls[0]!) !== stationOf(node)
      world.addresses.move(urls[0]!, stationOf(node))
      const member = nodes.find(({ id }) => id === node)
      if (member === undefined || member.wiped) continue
      // A process cannot change its address. It is restarted with the new one, and tells that to members that missed the change.
      if (moves && member.status === 'up') member.crash(false)
      // Whether it was turned away or nobody came to start it: its addition may have been decided only now.
      member.revive()
      member.start()
    }
  }

  /** What was refused has never had an effect. */
  judge(): void {
    const { members } = this.#cluster.observer
    for (const node of this.#refused) {
      if (members.wasMember(node)) throw new Failure('a refused newcomer is a member', { node: `${node}` })
    }
  }

  #choose(): Step {
    const voters = this.#voters().length
    const { pairs, removesAfterMerge, removesAfterStall } = this.#cluster.plan.swarm.cluster
    if (removesAfterStall === true) return this.#latest.members.length < 3 ? 'add' : 'stallAndRemove'
    if (pairs === true && this.#latest.members.length < 2) return 'add'
    if (pairs === true) return removesAfterMerge === true ? 'mergeAndRemove' : 'splitAndRemove'
    if (voters < 3 && this.#random.chance(0.7)) return 'add'
    if (voters >= VOTERS_MAX) return 'remove'
    return this.#random.pick(this.#isPlaced ? STEPS_WHERE_PLACED : STEPS)
  }

  #act(step: Step): void {
    this.#cluster.coverage.mark(`operator ${step}`)
    switch (step) {
      case 'add':
      case 'learner':
        this.#add(step === 'learner')
        return
      case 'promote':
        this.#promote()
        return
      case 'remove':
        this.#remove(this.#someMember())
        return
      case 'splitAndRemove':
        this.#splitAndRemove()
        return
      case 'mergeAndRemove':
        this.#mergeAndRemove()
        return
      case 'stallAndRemove':
        this.#stallAndRemove()
        return
      case 'update':
        this.#update()
        return
      case 'moveLeader':
        this.#ask({ kind: 'moveLeader', to: this.#someMember() }, () => undefined)
        return
      case 'replace':
        if (this.#cluster.plan.swarm.cluster.keepsDisks === true) this.#remove(this.#someMember())
        else this.#replace()
        return
      case 'return':
        this.#return()
        return
      case 'away':
        this.#stayAway()
        return
    }
  }

  get #isPlaced(): boolean {
    return this.#cluster.plan.swarm.cluster.replicas > 0
  }

  get #latest(): MembersAt {
    return this.#cluster.observer.members.latest
  }

  #voters(): MembersAt['members'] {
    return this.#latest.members.filter(({ learner }) => !learner)
  }

  #someMember(): NodeId {
    const { dataGroups, nodes } = this.#cluster
    const leader = this.#cluster.leaderOf(this.#random.pick([dataGroups[0]!, ...this.#cluster.plan.groups]))
    if (leader !== undefined && this.#random.chance(0.4)) return leader.id
    const { members } = this.#latest
    return members.length === 0 ? this.#random.pick(nodes).id : this.#random.pick(members).node
  }

  #nodeOf(id: NodeId): SimNode | undefined {
    return this.#cluster.nodes.find(node => node.id === id)
  }

  #ask(request: ClientRequest, done: (outcome: Outcome) => void): void {
    this.#newClient().ask(request, done)
  }

  #newClient(): Client {
    const { nodes, plan } = this.#cluster
    const running = nodes.filter(({ status }) => status === 'up')
    const { pairs = false, asksRunning = pairs } = plan.swarm.cluster
    const asked = asksRunning && running.length > 0 ? running : nodes
    return new Client(this.#cluster, this.#random.stream(`asks ${++this.#asked}`), asked)
  }

  #asked = 0

  #change(command: MemberCommand, done: (outcome: Outcome) => void): void {
    this.#ask({ kind: 'meta', command: encodeMetaCommand(command) }, outcome => {
      this.#cluster.coverage.mark(
        `${command.kind} ${outcome.kind}${outcome.kind === 'fail' ? ` ${outcome.code}` : ''}`,
      )
      done(outcome)
    })
  }

  #later(time: Micros, act: () => void): void {
    this.#cluster.schedule.after(this.#random.int(0, time), 'operator', () => {
      if (!this.#stopped) act()
    })
  }

  #add(learner: boolean): void {
    const newcomer = this.#cluster.newcomer()
    if (newcomer === null) return
    const { id, station } = newcomer
    // Under so many faults somebody is nearly always missing.
    const strict = this.#random.chance(this.#cluster.plan.swarm.cluster.oracle ? 0.3 : 0.8)
    const facts = { node: id, peerUrls: [urlOf(station)], strict }
    const { learnersMax } = this.#cluster.plan.swarm.cluster
    const command: MemberCommand =
      learner && learnersMax > 1
        ? { kind: 'addLearner', learnersMax, ...facts }
        : { kind: 'addMember', learner, ...facts }
    this.#change(command, outcome => {
      if (outcome.kind === 'fail') this.#refused.add(id)
      if (outcome.kind === 'ok' && !this.#cluster.observer.members.wasMember(id))
        throw new Failure('an acknowledged newcomer is no member', { node: `${id}` })
      if (outcome.kind !== 'fail') this.#later(2 * SECOND, () => this.#begin(newcomer))
    })
  }

  /** Now and then it dies half-way, and comes back with what it had, or with nothing. */
  #begin(newcomer: SimNode): void {
    newcomer.start()
    if (!this.#random.chance(0.4)) return
    this.#later(this.#random.pick([20 * MILLISECOND, 200 * MILLISECOND, 2 * SECOND]), () => {
      newcomer.crash(this.#random.chance(0.7))
      const bound = this.#latest.members.some(({ node, incarnation }) => {
        return node === newcomer.id && incarnation !== 0n
      })
      // Once it is removed, the members do not say whether it has voted.
      const mayBeNeeded = this.#cluster.plan.draw >= 14 && this.#latest.removed.includes(newcomer.id)
      if (!bound && !mayBeNeeded && newcomer.status === 'down' && this.#random.chance(0.5)) {
        this.#cluster.coverage.mark('newcomer wiped')
        newcomer.wipe()
      }
      this.#later(2 * SECOND, () => newcomer.start())
    })
  }

  #promote(): void {
    const learners = this.#latest.members.filter(({ learner }) => learner)
    if (learners.length === 0) return
    const { node } = this.#random.pick(learners)
    this.#change({ kind: 'promoteMember', node, strict: this.#random.chance(0.8) }, () => undefined)
  }

  #remove(node: NodeId): void {
    const left = this.#voters().filter(voter => voter.node !== node && !this.#doubtful.has(voter.node))
    const healthy = left.filter(voter => this.#isHealthy(voter.node))
    const wiped = this.#latest.members.some(member => this.#nodeOf(member.node)?.wiped === true)
    const member = this.#latest.members.some(member => member.node === node)
    if (!member || healthy.length * 2 <= left.length || (wiped && this.#isHealthy(node))) return
    // Of two replicas one may be removed, as long as it can vote for that.
    const stillVotes = this.#cluster.plan.swarm.cluster.replicas === 2 && this.#isHealthy(node)
    if (!this.#shardsGoOnWithout(node, stillVotes)) return
    this.#removeFor(node, () => undefined)
  }

  /** The leader of the shard learns of both within a round trip or two. It waits until both vote. */
  #splitAndRemove(): void {
    if (this.#leaderOfPair() === undefined) return
    this.#splitter.split(() => undefined, this.#newClient())
    const { delayMean } = this.#cluster.plan.swarm.faults.links
    this.#later(4 * delayMean, () => this.#remove(this.#someMember()))
  }

  /** The other member may still lack the right half. */
  #mergeAndRemove(): void {
    const leader = this.#leaderOfPair()
    if (leader === undefined) return
    this.#merger.mergeIntoFirst(this.#newClient())
    const { heartbeatMs } = this.#cluster.plan.swarm.cluster
    this.#later(3 * heartbeatMs * MILLISECOND, () => this.#remove(leader.id))
  }

  /** The leader of the meta group falls behind with its shards. It has yet to apply a split when it hears of the removal. */
  #stallAndRemove(): void {
    const { schedule, faults, plan } = this.#cluster
    // Healing does not hurry a job that is already waiting for the store.
    if (schedule.now + STALLS_FOR > plan.warmUp + plan.safetyTime) return
    const slow = this.#cluster.leaderOf(META_GROUP)
    const others = this.#voters().filter(({ node }) => node !== slow?.id)
    if (slow === undefined || others.length < 2 || slow.storeStalledUntil > schedule.now) return
    slow.storeStalledUntil = schedule.now + STALLS_FOR
    faults.mark('stalled store')
    const remove = (): void => this.#later(SECOND / 2, () => this.#remove(this.#random.pick(others).node))
    this.#later(SECOND, () => this.#splitter.split(remove, this.#newClient()))
  }

  /** Of the first shard, if both members vote in it. */
  #leaderOfPair(): SimNode | undefined {
    const first = this.#cluster.dataGroups[0]!
    const leader = this.#cluster.leaderOf(first)
    const voters = leader?.state?.groups.get(first)?.raft?.config.voters ?? []
    return voters.length < 2 ? undefined : leader
  }

  /** By wherever anybody takes their replicas to be wanted: the balancer mends nothing that has no majority. */
  #shardsGoOnWithout(lost: NodeId, isHalfEnough = false): boolean {
    const { members } = this.#latest
    const stays = (id: NodeId): boolean =>
      id !== lost && !this.#doubtful.has(id) && this.#isHealthy(id) && members.some(({ node }) => node === id)
    return this.#cluster.nodes.every(({ state }) => {
      const shards = state?.groups.get(META_GROUP)?.machine.meta?.placement.shards ?? []
      return shards.every(({ nodes }) => nodes.filter(stays).length * 2 + Number(isHalfEnough) > nodes.length)
    })
  }

  /** Its machine is off for so long that its replicas are made again elsewhere; then it is back, with the old ones. */
  #stayAway(): void {
    const machine = this.#nodeOf(this.#someMember())
    if (machine?.status !== 'up') return
    machine.crash(this.#random.chance(0.5))
    this.#cluster.schedule.after(this.#random.int(...AWAY), 'operator', () => machine.start())
  }

  #removeFor(node: NodeId, done: (outcome: Outcome) => void): void {
    this.#doubt(node, 1)
    this.#change({ kind: 'removeMember', node, strict: this.#random.chance(0.8) }, outcome => {
      if (outcome.kind !== 'unknown') this.#doubt(node, -1)
      if (outcome.kind === 'ok' && !this.#cluster.observer.members.isRemoved(node))
        throw new Failure('an acknowledged removal has not happened', { node: `${node}` })
      done(outcome)
    })
  }

  #doubt(node: NodeId, more: number): void {
    const asked = (this.#doubtful.get(node) ?? 0) + more
    if (asked > 0) this.#doubtful.set(node, asked)
    else this.#doubtful.delete(node)
  }

  #isHealthy(node: NodeId): boolean {
    const machine = this.#nodeOf(node)
    return machine !== undefined && !machine.wiped && machine.status !== 'failed'
  }

  /** The log is told of the new address first, then the machine moves there. */
  #update(): void {
    const { world } = this.#cluster
    const running = this.#latest.members.filter(({ started }) => started)
    if (running.length === 0) return
    const { node } = this.#random.pick(running)
    const url = urlOf(stationOf(node), ++this.#moves)
    this.#change({ kind: 'updateMember', node, peerUrls: [url] }, outcome => {
      if (outcome.kind !== 'ok') return
      this.#later(SECOND, () => {
        const machine = this.#nodeOf(node)!
        world.addresses.move(url, machine.station)
        machine.crash(false)
        this.#later(SECOND, () => machine.start())
      })
    })
  }

  /** A machine loses its disks and is started as if nothing had happened; then it is removed, and another one added. */
  #replace(): void {
    const victims = this.#voters().filter(({ node }) => this.#mayLose(node))
    if (victims.length === 0) return
    const { node } = this.#random.pick(victims)
    const machine = this.#nodeOf(node)!
    this.#cluster.coverage.mark('wiped')
    machine.crash(true)
    machine.wipe()
    this.#cluster.faults.mark('wiped disk')
    this.#later(SECOND, () => machine.start())
    const remove = (): void =>
      this.#removeFor(node, outcome => {
        if (outcome.kind === 'ok') this.#add(false)
        else if (!this.#cluster.observer.members.isRemoved(node)) this.#later(4 * SECOND, remove)
      })
    this.#later(5 * SECOND, remove)
  }

  /** Whether everybody could go on without it, in every configuration that is in force anywhere, or is next. */
  #mayLose(lost: NodeId): boolean {
    const { nodes, plan } = this.#cluster
    const machine = this.#nodeOf(lost)
    if (machine?.status !== 'up' || this.#voters().length < 3) return false
    // Who founds a cluster alone needs nobody's welcome, and would found another one.
    if (plan.swarm.cluster.nodes === 1 && machine === nodes[0]) return false
    const members = this.#latest.members.map(({ node }) => this.#nodeOf(node))
    if (members.some(member => member?.wiped !== false || member.status === 'failed')) return false
    if ([...this.#doubtful.keys()].some(node => !this.#cluster.observer.members.isRemoved(node))) return false
    if (!this.#shardsGoOnWithout(lost)) return false
    // While all members are down or loading, nothing below would object.
    if (nodes.every(({ state }) => (state?.groups.get(META_GROUP)?.raft ?? null) === null)) return false
    return nodes.every(node =>
      [...(node.state?.groups.values() ?? [])].every(({ raft, machine: { config } }) => {
        const inForce = raft?.config ?? config?.value
        if (inForce === undefined || inForce.voters.length === 0) return true
        const remains = (id: number): boolean => {
          const place = inForce.replicas.find(replica => replica.id === id)
          return place !== undefined && place.node !== lost && this.#isHealthy(place.node)
        }
        return isQuorum(inForce, remains) && isQuorum(this.#nextOf(inForce), remains)
      }),
    )
  }

  /** What becomes of a configuration when those who are removed go before anybody comes. */
  #nextOf(config: GroupConfig): GroupConfig {
    const { members } = this.#latest
    const stays = (id: ReplicaId): boolean => {
      const place = config.replicas.find(replica => replica.id === id)
      return place !== undefined && members.some(({ node }) => node === place.node)
    }
    return { ...config, voters: config.voters.filter(stays), outgoing: [] }
  }

  /** Somebody starts a removed member again, from the directory it had. */
  #return(): void {
    const gone = this.#cluster.nodes.filter(
      node => node.status === 'failed' && this.#latest.removed.includes(nodeId(node.id)),
    )
    if (gone.length > 0) this.#random.pick(gone).revive()
  }
}
