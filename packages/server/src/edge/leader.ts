import type { KvNode } from '@kvorum/model'

/**
 * Watches whether the node knows a leader, for clients that would rather be cut off than wait: streams with
 * `hasleader` end when there has been none for three election timeouts, as in etcd.
 */
export interface LeaderWatch {
  known(): boolean
  /** Calls `lost` once, when the leader has been missing for too long. The result takes it back. */
  require(lost: () => void): () => void
  close(): void
}

const PATIENCE_ELECTION_TIMEOUTS = 3
const LOOKS_PER_ELECTION_TIMEOUT = 10

/** Calls again and again until what it returns is called. */
export type Every = (ms: number, act: () => void) => () => void

const everyReal: Every = (ms, act) => {
  const timer = setInterval(act, ms)
  timer.unref()
  return () => clearInterval(timer)
}

export function watchLeader(node: KvNode, electionTimeoutMs: number, every: Every = everyReal): LeaderWatch {
  const requiring = new Set<() => void>()
  let missedLooks = 0
  const look = (): void => {
    missedLooks = node.leaderNode() === 0n ? missedLooks + 1 : 0
    if (missedLooks < PATIENCE_ELECTION_TIMEOUTS * LOOKS_PER_ELECTION_TIMEOUT) return
    for (const lost of requiring) lost()
    requiring.clear()
  }
  const close = every(Math.max(1, electionTimeoutMs / LOOKS_PER_ELECTION_TIMEOUT), look)
  return {
    known: () => node.leaderNode() !== 0n,
    require: lost => {
      requiring.add(lost)
      return () => requiring.delete(lost)
    },
    close,
  }
}
