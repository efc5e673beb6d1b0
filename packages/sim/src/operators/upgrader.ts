import { META_GROUP, NEXT_LEVEL, type Level } from '@kvorum/model'
import { recover } from '@kvorum/storage'
import type { Cluster } from '../cluster/cluster.js'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { Failure } from '../invariants/failure.js'
import type { SimNode } from '../node/simNode.js'

/**
 * A rolling upgrade: members end and start as the next release, one at a time, while everything else goes on. Some go
 * back, as long as their directory is not marked: an operator may do that without asking anybody.
 */
export class Upgrader {
  readonly #cluster: Cluster
  readonly #random: Random
  #stopped = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.random.stream('upgrader')
  }

  start(): void {
    if (this.#cluster.plan.swarm.cluster.upgraded) this.#later()
  }

  /** What is left is upgraded at once: from then on everybody may use what is new. */
  finish(): void {
    if (!this.#cluster.plan.swarm.cluster.upgraded) return
    this.#stopped = true
    for (const node of this.#cluster.nodes) this.#restart(node, NEXT_LEVEL)
  }

  #later(): void {
    this.#cluster.schedule.after(this.#random.exponential(SECOND) + 1, 'upgrade', () => {
      if (this.#stopped) return
      const node = this.#random.pick(this.#cluster.nodes)
      const { level } = this.#cluster.plan.swarm.cluster
      const isOld = node.config.level < NEXT_LEVEL
      if (isOld) this.#restart(node, NEXT_LEVEL)
      else if (this.#random.chance(0.3) && markOf(node) <= level) {
        this.#cluster.coverage.mark('went back to the older release')
        this.#restart(node, level)
      }
      this.#later()
    })
  }

  /** One that is not up changes its release where it lies: whoever starts it next starts that one. */
  #restart(node: SimNode, level: Level): void {
    if (node.config.level === level || node.status === 'failed') return
    this.#cluster.faults.mark(level > node.config.level ? 'upgrade' : 'downgrade')
    node.config.level = level
    if (node.status === 'down') return
    node.crash(false)
    this.#cluster.schedule.after(this.#random.int(1, 500 * MILLISECOND), 'upgraded', () => node.start())
  }
}

/** What the directory says that a release must know. */
function markOf({ disk, damaged, station }: SimNode): Level {
  const found = recover(disk.listSync(), disk.readSync.bind(disk), null, { knows: Infinity })
  if (found.kind === 'refused' && !damaged) throw new Failure('the log was refused', { node: station })
  return found.kind === 'recovered' ? found.level : NEXT_LEVEL
}

/** All members have applied that the next level may be used; one that is lost for good keeps the others from it. */
export function usesNext({ nodes }: Cluster): boolean {
  const lost = new Set(nodes.filter(({ status }) => status === 'failed').map(({ id }) => id))
  return nodes.every(({ state }) => {
    const meta = state?.groups.get(META_GROUP)?.machine.meta
    if (meta == null) return true
    return meta.level >= NEXT_LEVEL || meta.nodes.some(({ id }) => lost.has(id))
  })
}
