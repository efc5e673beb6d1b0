import { META_GROUP } from '@kvorum/model'
import type { Cluster } from '../cluster/cluster.js'
import { awaken } from '../demands/awakening.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros } from '../determinism/schedule.js'
import { CALM_LINK } from '../network/faults.js'
import { drawCuts, type Cut, type PartitionKind, type Station } from '../network/partition.js'
import type { SimNode } from '../node/simNode.js'
import type { Strike } from '../plan/plan.js'
import { NEVER, type Recurring } from '../plan/swarm.js'
import { damageSector, flipBit } from './logDamage.js'
import { damageRows } from './rowDamage.js'
import { mayHaveOnlyCopy } from './onlyCopy.js'

/** Does to the cluster what the seed drew, until it is told to stop; `heal` undoes all of it. */
export class Nemesis {
  /** The recurring faults so far. */
  readonly strikes: Strike[] = []
  readonly #cluster: Cluster
  readonly #random: Random
  /** Of the strike that is being carried out. */
  #effects: string[] | null = null
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('nemesis')
  }

  start(): void {
    const { faults } = this.#cluster.plan.swarm
    const { network, nodes } = this.#cluster
    network.setFaults((from, to) => (from === to ? CALM_LINK : faults.links))
    this.#every('partition', faults.partition, time => this.#partition(time))
    this.#every('clog', faults.clog, time => this.#clog(time))
    if (faults.cutLink.every > 0) this.#cutLinks(faults.cutLink)
    this.#every('blackout', faults.blackout, time => this.#blackOut(time))
    this.#every('crash', faults.crash, time => this.#crash(time))
    this.#every('pause', faults.pause, time => this.#pause(time))
    this.#every('oracle', faults.oracle, time => this.#oracle(time))
    this.#every('deposed', faults.deposed, time =>
      faults.deposesPair ? this.#deposePair(time) : this.#depose(time),
    )
    this.#every('freeze', faults.clock.freeze, time => this.#freeze(time))
    this.#every('halfJoined', faults.halfJoined ?? NEVER, time => this.#crashHalfJoined(time))
    this.#every('storeStall', faults.disk.stall ?? NEVER, time => this.#stallStore(time))
    if (faults.disk.fullChance > 0) {
      const often = faults.disk.fullTogetherChance !== undefined
      const full = { every: (often ? 2 : 8) * SECOND, lastsMax: 4 * SECOND }
      this.#every('diskFull', full, time => this.#fill(time))
    }
    const { driftMax, wallJumpMax } = faults.clock
    for (const node of nodes) {
      node.clock.setRate(1 + this.#random.between(-driftMax / (1 + driftMax), driftMax))
      if (wallJumpMax > 0) this.#jumps(node, wallJumpMax)
    }
  }

  /** All faults off, everybody up. */
  heal(): void {
    this.#stopped = true
    const { network, nodes, world } = this.#cluster
    network.heal()
    network.calm()
    world.diskFaults = {
      ...world.diskFaults,
      syncMean: 2_000,
      slowSyncChance: 0,
      errorChance: 0,
      ...(world.diskFaults.staysSlow !== true && { slowScanMax: 0 }),
    }
    for (const node of nodes) {
      node.disk.setCapacity(Infinity)
      node.storeStalledUntil = 0
      node.clock.thaw()
      node.clock.setRate(1)
      node.resume()
      node.start()
      node.resetConnections()
    }
  }

  #every(label: string, { every, lastsMax }: Recurring, act: (time: Micros) => void): void {
    if (every === 0) return
    const random = this.#random.stream(label)
    const next = (): void => {
      this.#cluster.schedule.after(random.exponential(every) + 1, label, () => {
        if (this.#stopped) return
        const time = random.int(1, lastsMax)
        this.#strike(label, () => act(time))
        next()
      })
    }
    next()
  }

  /** Does nothing if the scenario leaves this fault out. */
  #strike(kind: string, act: () => void): void {
    const { plan, schedule, coverage } = this.#cluster
    const at = schedule.now
    if (plan.strikes !== null) {
      const kept = plan.strikes.find(strike => strike.at === at && strike.kind === kind)
      if (kept === undefined) return
      this.#random.restore(kept.random)
    }
    coverage.mark(kind)
    this.#effects = []
    this.strikes.push({ at, kind, effects: this.#effects, random: this.#random.save() })
    act()
    this.#effects = null
  }

  #did(fault: string, where: string): void {
    this.#cluster.faults.mark(fault)
    this.#effects?.push(`${fault}: ${where}`)
  }

  #block(kind: PartitionKind, cuts: readonly Cut[]): void {
    this.#cluster.network.block(cuts)
    const links = cuts.map(([from, to]) => `n${from}>n${to}`).join(' ')
    if (cuts.length > 0) this.#did(ONE_WAY.includes(kind) ? 'one-way partition' : 'partition', links)
  }

  #kill(node: SimNode, powerLoss: boolean): void {
    if (node.status !== 'up' && node.status !== 'recovering') return
    this.#did(powerLoss ? 'power loss' : 'kill', `n${node.station}`)
    node.crash(powerLoss)
  }

  #after(time: Micros, label: string, undo: () => void): void {
    this.#cluster.schedule.after(time, label, () => {
      if (!this.#stopped) undo()
    })
  }

  #victim(): SimNode {
    const { nodes, observer } = this.#cluster
    const leader = this.#cluster.leaderOf(this.#random.pick(observer.truths.shards).group)
    return leader !== undefined && this.#random.chance(0.5) ? leader : this.#random.pick(nodes)
  }

  #partition(time: Micros): void {
    const { network, nodes, plan } = this.#cluster
    const kind = this.#random.pick(plan.swarm.faults.partition.kinds)
    const stations: Station[] = nodes.map(({ station }) => station)
    const cuts = drawCuts(kind, stations, this.#random, this.#victim().station)
    this.#block(kind, cuts)
    this.#after(time, 'partitionEnds', () => network.unblock(cuts))
  }

  /** Whoever is killed a second time before all is well again is not looked at. */
  #blackOut(time: Micros): void {
    const { nodes, schedule } = this.#cluster
    const powerLoss = this.#random.chance(0.5)
    for (const node of nodes) this.#kill(node, powerLoss)
    const lives = nodes.map(({ life }) => life)
    for (const node of nodes) this.#after(this.#random.int(1, time), 'restart', () => node.start())
    schedule.after(time + 1, 'awakening', () => {
      const begun = nodes.map(({ life }) => life)
      if (begun.some((life, i) => life !== lives[i]! + 1)) return
      awaken(this.#cluster, () => this.#stopped || nodes.some(({ life }, i) => life !== begun[i]))
    })
  }

  /** One after the other, with time in between to come back. */
  #cutLinks({ every, lastsMax }: Recurring): void {
    const { schedule, network, nodes, coverage } = this.#cluster
    const random = this.#random.stream('cutLink')
    const next = (): void => {
      schedule.after(random.int(every / 2, every), 'cutLink', () => {
        if (this.#stopped) return
        const kind = random.pick(['oneLink', 'oneWay'] as const)
        const cuts = drawCuts(
          kind,
          nodes.map(({ station }) => station),
          random,
        )
        coverage.mark(`cut ${kind}`)
        this.#block(kind, cuts)
        schedule.after(random.int(lastsMax / 2, lastsMax), 'cutLinkEnds', () => {
          network.unblock(cuts)
          next()
        })
      })
    }
    next()
  }

  #clog(time: Micros): void {
    const { network, nodes } = this.#cluster
    if (nodes.length < 2) return
    const [from, to] = this.#random.shuffle(nodes)
    network.clog(from!.station, to!.station, time)
    this.#did('clogged link', `n${from!.station}>n${to!.station}`)
  }

  #crash(time: Micros): void {
    const { nodes, plan } = this.#cluster
    const { powerLoss, allAtOnceChance } = plan.swarm.faults.crash
    const all = this.#random.chance(allAtOnceChance)
    const lost = powerLoss && this.#random.chance(0.8)
    for (const node of all ? nodes : [this.#victim()]) this.#take(node, lost, time)
  }

  #crashHalfJoined(time: Micros): void {
    for (const node of this.#cluster.nodes.filter(isHalfJoined))
      this.#take(node, this.#random.chance(0.5), time)
  }

  #take(node: SimNode, powerLoss: boolean, time: Micros): void {
    if (node.status !== 'up' && node.status !== 'recovering') return
    if (node.status === 'recovering') this.#cluster.coverage.mark('crash in recovery')
    this.#kill(node, powerLoss)
    this.#damage(node)
    const away = this.#random.chance(0.5) ? time : this.#random.int(1, 200 * MILLISECOND)
    this.#after(away, 'restart', () => {
      node.start()
      if (!this.#random.chance(0.15)) return
      const { life } = node
      this.#after(this.#random.int(1, 5 * MILLISECOND), 'crashAgain', () => {
        if (node.life === life) this.#take(node, powerLoss, time)
      })
    })
  }

  #damage(node: SimNode): void {
    const { bitRotChance, rowRotChance, sectorChance = 0 } = this.#cluster.plan.swarm.faults.disk
    const random = this.#random
    if (random.chance(bitRotChance)) this.#rot(node, () => (flipBit(node.disk, random) ? 'bit rot' : null))
    if (sectorChance > 0 && random.chance(sectorChance))
      this.#rot(node, () => damageSector(node.disk, random))
    if (rowRotChance > 0 && random.chance(rowRotChance)) this.#rotRows(node)
  }

  /** Damages the log of one node at most, so that a quorum has good copies. */
  #rot(node: SimNode, damage: () => string | null): void {
    const { nodes } = this.#cluster
    if (nodes.length < 3 || nodes.some(other => other !== node && (other.damaged || other.everRotten))) return
    const kind = damage()
    if (kind === null) return
    node.damaged = true
    this.#did(kind, `n${node.station}`)
  }

  /** Of one node at most, so that the others can fill it, and no more often than it lets itself be filled. */
  #rotRows(node: SimNode): void {
    const { nodes, coverage, plan } = this.#cluster
    const isAlone = nodes.every(
      other => other === node || !(other.everRotten || other.damaged || other.wiped),
    )
    const { nodes: founders, oracle } = plan.swarm.cluster
    // Those who were added later may have nothing yet.
    if (founders < 3 || nodes.length < 3 || !isAlone) return
    if (mayHaveOnlyCopy(this.#cluster, node)) return
    const done = damageRows(node.engine, this.#random, oracle)
    if (done === null) return
    node.engine = done.engine
    node.rotten = true
    node.everRotten = true
    if (done.flip !== undefined) node.flippedRows.push(done.flip)
    coverage.mark(`rows: ${done.damage}`)
    this.#did('row rot', `n${node.station}, ${done.damage}`)
  }

  /** Whoever gives out the revisions falls out, while others go on asking. */
  #oracle(time: Micros): void {
    const node = this.#cluster.leaderOf(META_GROUP)
    if (node === undefined) return
    this.#cluster.coverage.mark('oracle falls out')
    if (this.#random.chance(0.5)) this.#take(node, this.#random.chance(0.5), time)
    else this.#pause(time, node)
  }

  /**
   * A leader is cut off from its replicas and from nobody else, and its clock stands still: the others choose another, and
   * it goes on as if it were the leader.
   */
  #depose(time: Micros): void {
    const { nodes, observer } = this.#cluster
    const { group } = this.#random.pick(observer.truths.shards)
    const leader = this.#cluster.leaderOf(group)
    if (leader === undefined) return
    const others = nodes.filter(node => node !== leader && node.state?.groups.has(group))
    this.#leaveBehind([leader], others, time)
  }

  /** The same for the oracle and one more member, which goes on following it. */
  #deposePair(time: Micros): void {
    const leader = this.#cluster.leaderOf(META_GROUP)
    if (leader === undefined) return
    const followers = this.#cluster.nodes.filter(node => node !== leader)
    const loyal = this.#random.pick(followers)
    this.#leaveBehind(
      [leader, loyal],
      followers.filter(node => node !== loyal),
      time,
    )
  }

  #leaveBehind(few: readonly SimNode[], others: readonly SimNode[], time: Micros): void {
    const cuts = few.flatMap(one =>
      others.flatMap(({ station }): Cut[] => [
        [station, one.station],
        [one.station, station],
      ]),
    )
    this.#block('isolate', cuts)
    for (const { clock, station } of few) {
      clock.freeze()
      this.#did('frozen clock', `n${station}`)
    }
    this.#after(time, 'deposedEnds', () => {
      this.#cluster.network.unblock(cuts)
      for (const { clock } of few) clock.thaw()
    })
  }

  #pause(time: Micros, node = this.#victim()): void {
    node.pause()
    if (node.status === 'up') this.#did('pause', `n${node.station}`)
    const { life } = node
    this.#after(time, 'resume', () => {
      if (node.life === life) node.resume()
    })
  }

  #freeze(time: Micros): void {
    const node = this.#victim()
    node.clock.freeze()
    this.#did('frozen clock', `n${node.station}`)
    this.#after(time, 'thaw', () => node.clock.thaw())
  }

  #stallStore(time: Micros): void {
    const node = this.#victim()
    node.storeStalledUntil = this.#cluster.schedule.now + time
    if (node.status === 'up') this.#did('stalled store', `n${node.station}`)
  }

  #fill(time: Micros): void {
    const { nodes, plan } = this.#cluster
    const { fullTogetherChance = 0 } = plan.swarm.faults.disk
    const together = fullTogetherChance > 0 && this.#random.chance(fullTogetherChance)
    for (const { disk, station } of together ? nodes : [this.#victim()]) {
      this.#did('full disk', `n${station}`)
      disk.setCapacity(disk.usedBytes + this.#random.int(0, 2_000))
      this.#after(time, 'room', () => disk.setCapacity(Infinity))
    }
  }

  #jumps(node: SimNode, most: number): void {
    const random = this.#random.stream(`jumps ${node.station}`)
    const next = (): void => {
      this.#cluster.schedule.after(random.exponential(5 * SECOND), 'wallJump', () => {
        if (this.#stopped) return
        node.clock.jumpWall(random.int(-most, most))
        this.#did('clock jump', `n${node.station}`)
        next()
      })
    }
    next()
  }
}

const ONE_WAY: readonly PartitionKind[] = ['oneWay', 'isolateIn', 'isolateOut']

const isHalfJoined = ({ state }: SimNode): boolean =>
  state !== null &&
  state.counters.snapshotsInstalled > 0 &&
  state.groups.get(META_GROUP)?.machine.meta === null
