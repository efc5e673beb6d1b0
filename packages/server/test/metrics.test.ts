import { createHistogram } from 'node:perf_hooks'
import t from 'tap'
import { Registry } from 'prom-client'
import type { GroupStatus, NodeStatus } from '@kvorum/model'
import { ALL_CALLS } from '#src/metrics/callLabels.js'
import { createCallMetrics } from '#src/metrics/calls.js'
import { Durations } from '#src/metrics/durations.js'
import { createProcessMetrics } from '#src/metrics/process.js'
import { createProposalMetrics } from '#src/metrics/proposals.js'
import { running } from './harness.js'

const group = (id: number, committed: number, applied: number, lastIndex = committed): GroupStatus => ({
  ...{ group: id, committed, applied, lastIndex, isLeader: true },
  ...{ term: 1, leaderNode: 0n, purged: 0, revision: 1, compactRevision: 0, logicalBytes: 0 },
  ...{ learner: false, quarantined: false },
})

t.test('proposals: what comes to the logs of all shards, whoever moves', async t => {
  const registry = new Registry()
  const read = createProposalMetrics(registry, () => 3)
  const after = async (...groups: GroupStatus[]) => {
    read({ groups } as unknown as NodeStatus)
    const names = ['committed_total', 'applied_total', 'pending', 'failed_total']
    return Promise.all(
      names.map(async name => {
        const text = await registry.getSingleMetricAsString(`etcd_server_proposals_${name}`)
        return Number(text.split(' ').at(-1))
      }),
    )
  }
  const meta = group(0, 1_000, 1_000)
  t.strictSame(await after(meta, group(1, 50, 48, 57)), [50, 48, 7, 3], 'one shard: its indexes')
  t.strictSame(await after(meta, group(1, 60, 60)), [60, 60, 0, 3])
  t.strictSame(await after(meta, group(1, 60, 60), group(2, 500, 499)), [61, 60, 0, 3], 'a replica came')
  t.strictSame(await after(meta, group(1, 65, 65), group(2, 510, 505)), [76, 71, 0, 3])
  t.strictSame(await after(meta, group(1, 65, 65)), [76, 76, 0, 3], 'it went, and nothing waits for it')
  t.strictSame(await after(meta, group(1, 65, 65), group(2, 0, 0)), [76, 76, 0, 3], 'and comes anew')
  t.strictSame(await after(meta, group(1, 65, 65), group(2, 512, 512)), [78, 78, 0, 3])
})

t.test('times are counted once, and told in whichever buckets', async t => {
  const [quick, slow] = [new Durations(), new Durations()]
  for (const seconds of [0.0004, 0.003, 0.005]) quick.observe(seconds)
  slow.observe(100)
  const told = Durations.samples([quick, slow], 'x', { a: 'b' }, [0.001, 0.004, 0.008, 10])
  t.strictSame(
    told.map(({ metricName, labels, value }) => [metricName, labels['le'], value]),
    [
      ['x_bucket', 0.001, 1],
      ['x_bucket', 0.004, 2],
      ['x_bucket', 0.008, 3],
      ['x_bucket', 10, 3],
      ['x_bucket', '+Inf', 4],
      ['x_sum', undefined, 100.0084],
      ['x_count', undefined, 4],
    ],
  )
})

t.test('the quota, the version and the alarms as they are now', async t => {
  await using server = await running()
  const lines = async () => (await (await fetch(`${server.url}/metrics`)).text()).split('\n')
  const has = async (line: string) => t.ok((await lines()).includes(line), line)
  const { node } = server
  await has('etcd_server_quota_backend_bytes 2048')
  node.size = { logicalBytes: 7_000, diskBytes: 100, quotaBytes: 0 }
  await has('etcd_server_quota_backend_bytes +Inf')
  await has('etcd_mvcc_db_total_size_in_bytes 7000')
  await has('kvorum_store_disk_bytes 100')
  await has('etcd_cluster_version{cluster_version="3.6"} 1')
  node.meta.clusterVersion = '3.6.0.1'
  await has('etcd_cluster_version{cluster_version="3.5"} 1')
  t.equal((await lines()).filter(line => line.startsWith('etcd_cluster_version')).length, 1)
  node.alarms = [{ member: node.self, alarm: 'noSpace' }]
  const alarm = `etcd_debugging_server_alarms{server_id="${node.self.toString(16)}",alarm_type="NOSPACE"}`
  await has(`${alarm} 1`)
  node.alarms = []
  await has(`${alarm} 0`)
})

t.test('a write has failed if the server or the client gave up waiting; a read is no write', async t => {
  const failed = (method: string, code: string, seconds: number, readsOnly = false): number => {
    const calls = createCallMetrics(new Registry())
    calls.handled(
      ALL_CALLS.find(call => call.method === method)!,
      code,
      seconds,
      readsOnly,
    )
    return calls.failedWrites()
  }
  t.equal(failed('Put', 'UNAVAILABLE', 0), 1)
  t.equal(failed('Txn', 'UNAVAILABLE', 7), 1)
  t.equal(failed('Put', 'CANCELLED', 5), 1)
  t.equal(failed('Put', 'DEADLINE_EXCEEDED', 5), 1)
  t.equal(failed('Put', 'CANCELLED', 0.001), 0, 'the client did not wait')
  t.equal(failed('Put', 'NOT_FOUND', 5), 0)
  t.equal(failed('Range', 'UNAVAILABLE', 7), 0)
  t.equal(failed('Txn', 'UNAVAILABLE', 7, true), 0)
})

t.test('the interval of the timer that measures the event loop is no delay', async t => {
  const registry = new Registry()
  const recorded = Object.assign(createHistogram(), { enable: () => true, disable: () => true })
  for (const ms of [10, 10, 10, 60]) recorded.record(ms * 1e6)
  createProcessMetrics(registry, recorded).read()
  const { values } = await registry.getSingleMetric('kvorum_event_loop_delay_seconds')!.get()
  t.strictSame(
    values.map(({ value }) => Math.round(value * 1000)),
    [0, 50, 50, 50, 50],
  )
})
