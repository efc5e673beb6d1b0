import type { ClientRequest, KvNode, Member, NodeId } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'

const LOOK_MS = 1_000

type Cluster = Pick<KvNode, 'members' | 'shards'>

/** With --auto-replace: decides which member makes way for a server that asks to join with an empty directory. */
export class DeadMembers {
  readonly #node: Cluster
  readonly #deadAfterMs: number
  readonly #timer: NodeJS.Timeout
  #awaySince = new Map<NodeId | bigint, number>()

  constructor(node: Cluster, deadAfterMs: number) {
    this.#node = node
    this.#deadAfterMs = deadAfterMs
    this.#timer = setInterval(() => this.#look(performance.now()), LOOK_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
  }

  /** The member that had the newcomer's address, or else one that has been away for long. Null: nobody has to go, or can. */
  removalFor(peerUrls: readonly string[], now: number = performance.now()): ClientRequest | null {
    this.#look(now)
    const members = this.#node.members()
    const predecessor = members.find(member => member.peerUrls.some(url => peerUrls.includes(url)))
    const candidates =
      predecessor === undefined
        ? members.filter(({ id }) => now - (this.#awaySince.get(id) ?? now) >= this.#deadAfterMs)
        : [predecessor]
    const dead = candidates.find(member => this.#mayGo(member))
    if (dead === undefined) return null
    return { kind: 'meta', command: encodeMetaCommand({ kind: 'removeMember', node: dead.id, strict: true }) }
  }

  #look(now: number): void {
    // Unlike the status, this view also counts a member as connected if another member relays its messages.
    const away = (this.#node.shards()?.nodes ?? []).filter(({ connected }) => !connected)
    this.#awaySince = new Map(away.map(({ node }) => [node, this.#awaySince.get(node) ?? now]))
  }

  /** A learner's successor would vote. And a disk that is only not mounted may have data that a shard still needs. */
  #mayGo({ id, learner }: Member): boolean {
    const map = this.#node.shards()
    if (learner || map === null || !this.#awaySince.has(id)) return false
    const present = new Set(map.nodes.filter(({ connected }) => connected).map(({ node }) => node))
    const canSpare = (replicas: readonly NodeId[]): boolean =>
      !replicas.includes(id) || replicas.filter(node => present.has(node)).length > replicas.length / 2
    return map.shards.every(
      ({ replicas, operation }) =>
        canSpare(replicas) && (operation.kind !== 'move' || canSpare(operation.from)),
    )
  }
}
