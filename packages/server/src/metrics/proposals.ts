import { Gauge, type Registry } from 'prom-client'
import { META_GROUP, type NodeStatus } from '@kvorum/model'
import { readMetric } from './readMetric.js'

interface Progress {
  readonly committed: number
  readonly applied: number
}

const FAILED = 'etcd_server_proposals_failed_total'
const NOTHING: Progress = { committed: 0, applied: 0 }

/**
 * What the logs of all shards here have committed and applied, added up: with one shard its indexes. The sums grow by what
 * comes to these logs alone, so that a replica that comes or goes is no burst of writes.
 */
export function createProposalMetrics(
  registry: Registry,
  failedWrites: () => number,
): (status: NodeStatus) => void {
  const gauge = (name: string, help: string): Gauge => new Gauge({ name, help, registers: [registry] })
  const committed = gauge(
    'etcd_server_proposals_committed_total',
    'Log entries committed, summed over the shards on this node.',
  )
  const applied = gauge(
    'etcd_server_proposals_applied_total',
    'Log entries applied, summed over the shards on this node.',
  )
  const pending = gauge(
    'etcd_server_proposals_pending',
    'Log entries not yet committed, in groups that this node leads.',
  )
  readMetric(
    registry,
    'counter',
    FAILED,
    'Writes that failed because there was no leader or no answer in time.',
    () => [{ labels: {}, value: failedWrites() }],
  )
  const seen = new Map<number, Progress>()
  return ({ groups }) => {
    const led = groups.filter(({ isLeader }) => isLeader)
    pending.set(led.reduce((sum, { lastIndex, committed }) => sum + lastIndex - committed, 0))
    const shards = groups.filter(({ group }) => group !== META_GROUP)
    const isFirst = seen.size === 0
    for (const now of shards) {
      const before = seen.get(now.group) ?? (isFirst ? NOTHING : { ...now, committed: now.applied })
      committed.inc(Math.max(0, now.committed - before.committed))
      applied.inc(Math.max(0, now.applied - before.applied))
      seen.set(now.group, {
        committed: Math.max(now.committed, before.committed),
        applied: Math.max(now.applied, before.applied),
      })
    }
    const here = new Set(shards.map(({ group }) => group))
    for (const [group, last] of seen) {
      if (here.has(group)) continue
      // What is left of it will never be applied here, and is nothing to wait for.
      applied.inc(last.committed - last.applied)
      seen.set(group, { ...last, applied: last.committed })
    }
  }
}
