import type { Anomaly, Random } from '@kvorum/sim'
import type { Cluster } from '../../process/cluster.js'

export interface Findings {
  /** Answered operations that the checker looked at. */
  readonly checked: number
  readonly problems: readonly string[]
  /** Saved to a file if there are problems. */
  readonly history: unknown
}

/** Clients of one kind that are running. */
export interface Workload {
  /** Acknowledged writes so far. */
  progress(): number
  /** Stops the clients and checks what they saw. The cluster must be healthy. */
  check(): Promise<Findings>
  /** Works in any state of the cluster. */
  close(): Promise<void>
}

export type StartWorkload = (cluster: Cluster, random: Random) => Workload | Promise<Workload>

export const describeAnomaly = ({ kind, operations, facts }: Anomaly): string =>
  `${kind} in operations ${operations.join(', ')}: ${facts}`
