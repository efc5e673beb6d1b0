import { nodeId, type MemberReport } from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import type { Closing } from '../shutDown.js'

const LOOK_MS = 1_000
const COPIES_MIN = 2

/** With --auto-replace: calls `startOver` if a log of this member is beyond repair, once the others can do without it. */
export function watchForDamagedLog(
  { node, overview }: Pick<Edge, 'node' | 'overview'>,
  startOver: () => void,
): Closing {
  let isClosed = false
  const close = (): void => {
    isClosed = true
    clearInterval(timer)
  }
  const look = async (): Promise<void> => {
    const { groups, peers } = node.status()
    if (!groups.some(({ logDamaged }) => logDamaged === true)) return
    // The list of members may be what is damaged.
    const answers = await Promise.all(
      peers.map(peer => overview.ask<MemberReport>({ id: nodeId(peer.node) }, 'report')),
    )
    const serving = answers.flatMap(({ value }) => (value?.isReady === true ? value.replicas : []))
    const copiesOf = (group: number): number => serving.filter(({ shard }) => shard === group).length
    // Until then its other replicas go on voting.
    if (isClosed || groups.some(({ group }) => copiesOf(group) < COPIES_MIN)) return
    close()
    startOver()
  }
  const timer = setInterval(() => void look(), LOOK_MS).unref()
  return { close }
}
