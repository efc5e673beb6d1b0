import { leaseId, type KvNode } from '@kvorum/model'
import type { InProcessCalls } from '@kvorum/protocol'
import type { ServerConfig } from '../config/config.js'
import { SILENT } from '../logging.js'
import { closeEdge, createEdge, edgeLimits } from './edge.js'
import { inProcessCalls } from './inProcess.js'
import { watchLeader, type Every } from './leader.js'

/** What an edge takes from outside besides its calls, so that a simulation can own it. */
export interface SimulatedTime {
  readonly every: Every
  /** In [0, 1). */
  readonly random: () => number
}

/** The calls of the API over a node that somebody simulates. To be closed with the node. */
export function simulatedCalls(
  node: KvNode,
  config: ServerConfig,
  { every, random }: SimulatedTime,
): InProcessCalls & { close(): void } {
  const edge = createEdge(node, edgeLimits(config), SILENT, config.electionTimeoutMs, null)
  edge.leader.close()
  edge.state.overload = null
  const leader = watchLeader(node, config.electionTimeoutMs, every)
  const pickLeaseId = () => leaseId(BigInt(1 + Math.floor(random() * 2 ** 52)))
  return {
    ...inProcessCalls({ ...edge, leader, pickLeaseId }),
    close: () => {
      leader.close()
      closeEdge(edge)
    },
  }
}
