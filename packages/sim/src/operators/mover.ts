import { META_GROUP, type NodeId } from '@kvorum/model'
import { encodeMetaCommand, type MetaCommand } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import { nodeOf } from '../node/nodeConfig.js'
import { Client } from '../workloads/client.js'

/**
 * Moves replicas of shards to other nodes, some or all of them at once, and now and then drains a node and takes that
 * back: by what any node knows of where they are, which may be old.
 */
export class Mover {
  readonly #cluster: Cluster
  readonly #client: Client
  /** Whom it wants drained, as it asked last. */
  readonly #drained = new Set<NodeId>()
  /** Whom somebody may have drained: nobody has confirmed that this was taken back. */
  readonly #mayBeDrained = new Set<NodeId>()
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#client = new Client(cluster, cluster.random.stream('mover'))
  }

  start(): void {
    if (this.#cluster.plan.swarm.cluster.moveEvery > 0) this.#next()
  }

  /** Nobody is drained any more, so that everything finds a place. */
  stop(): void {
    this.#stopped = true
    for (const node of this.#mayBeDrained) this.#undrain(node)
  }

  #next(): void {
    const { schedule, plan } = this.#cluster
    schedule.after(this.#client.random.exponential(plan.swarm.cluster.moveEvery) + 1, 'move', () => {
      if (this.#stopped) return
      const command = this.#client.random.chance(0.15) ? this.#drain() : this.#move()
      if (command === null) this.#next()
      else this.#ask(command, done => this.#went(command, done))
    })
  }

  #went(command: MetaCommand, done: boolean): void {
    if (command.kind === 'drainNode') this.#noteDrain(command.node, command.drain || !done)
    this.#next()
  }

  /** What was under way when everything was to end is taken back as well. */
  #noteDrain(node: NodeId, isDoubtful: boolean): void {
    if (!isDoubtful) this.#mayBeDrained.delete(node)
    else if (this.#stopped) this.#undrain(node)
    else this.#mayBeDrained.add(node)
  }

  #ask(command: MetaCommand, then: (done: boolean) => void): void {
    const { coverage } = this.#cluster
    this.#client.ask({ kind: 'meta', command: encodeMetaCommand(command) }, outcome => {
      coverage.mark(`${command.kind} ${outcome.kind === 'fail' ? outcome.code : outcome.kind}`)
      // Who is no member any more is not drained either.
      then(outcome.kind === 'ok' || (outcome.kind === 'fail' && outcome.code === 'memberNotFound'))
    })
  }

  #move(): MetaCommand | null {
    const { random } = this.#client
    const metas = this.#cluster.nodes.flatMap(
      ({ state }) => state?.groups.get(META_GROUP)?.machine.meta ?? [],
    )
    if (metas.length === 0) return null
    const placed = random.pick(random.pick(metas).placement.shards)
    const others = this.#nodes().filter(node => !placed.nodes.includes(node))
    if (others.length === 0) return null
    const stay = placed.nodes.filter(() => random.chance(0.7))
    const come = random.shuffle(others).slice(0, Math.max(1, placed.nodes.length - stay.length))
    const nodes = [...come, ...stay].slice(0, placed.nodes.length).sort((a, b) => (a < b ? -1 : 1))
    const { draw, swarm } = this.#cluster.plan
    // A shard with two replicas does not survive the loss of one.
    const losesOne = swarm.cluster.replacesDamaged || swarm.faults.lastingLoss === true
    if (draw >= 14 && losesOne && nodes.length < placed.nodes.length) return null
    const override = swarm.cluster.overridesMoves === true
    return { kind: 'placeShard', group: placed.group, before: placed.nodes, nodes, override }
  }

  #drain(): MetaCommand {
    const { random } = this.#client
    const node = random.pick(this.#nodes())
    const drain = !this.#drained.delete(node)
    if (drain) this.#drained.add(node)
    return { kind: 'drainNode', node, drain }
  }

  #undrain(node: NodeId): void {
    this.#ask({ kind: 'drainNode', node, drain: false }, done => {
      if (!done) this.#cluster.schedule.after(200_000, 'move', () => this.#undrain(node))
    })
  }

  /** Not those whose disks are gone for good; one that is only away is as good as any. */
  #nodes(): NodeId[] {
    return this.#cluster.nodes.filter(({ wiped }) => !wiped).map(({ station }) => nodeOf(station))
  }
}
