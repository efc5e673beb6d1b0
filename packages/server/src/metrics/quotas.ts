import { Counter, Gauge, type Registry } from 'prom-client'
import type { Quotas } from '../quotas/quotas.js'

/** How full the quotas of --quotas are; the result takes a fresh reading. */
export function createQuotaMetrics(registry: Registry, quotas: Quotas | null): () => void {
  const registers = [registry]
  const labelNames = ['quota', 'unit'] as const
  const used = new Gauge({
    name: 'kvorum_quota_used',
    help: 'Usage of a quota in --quotas, in bytes or keys.',
    labelNames,
    registers,
  })
  const limit = new Gauge({
    name: 'kvorum_quota_limit',
    help: 'Limit of a quota in --quotas, in bytes or keys.',
    labelNames,
    registers,
  })
  const refused = new Counter({
    name: 'kvorum_quota_refused_writes_total',
    help: 'Writes that this member refused because of a quota of --quotas.',
    labelNames: ['quota'],
    registers,
  })
  return () => {
    for (const metric of [used, limit, refused]) metric.reset()
    for (const { quota, unit, ...use } of quotas?.uses() ?? []) {
      used.set({ quota, unit }, use.used)
      limit.set({ quota, unit }, use.limit)
    }
    for (const [quota, count] of quotas?.refusals() ?? []) refused.inc({ quota }, count)
  }
}
