import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '../cluster.js'
import type { Clusters } from '../clusters.js'
import { grantRequest, leasedPutRequest, METHOD, putRequest, readLease } from '../messages.js'
import { Prober } from '../prober.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, costOf, times } from './work.js'

const GRANTS_PER_SECOND = 1_500
const TTL_MIN = 5
const CALL_MS = 30_000

export async function manyLeases(clusters: Clusters, count: number): Promise<string> {
  const rows: string[][] = []
  for (const leases of [Math.ceil(count / 10), count]) {
    const cluster = await clusters.start({ system: 'ours', nodes: 3 })
    rows.push(await rowOf(cluster, leases))
    await clusters.close(cluster)
  }
  return markdownTable(
    [
      'leases that end in one second',
      's until all keys are gone',
      'CPU µs per lease',
      'longest pause of puts, ms',
      'failed puts',
    ],
    rows,
  )
}

/** Each with a key. Resolves when the first ones end. */
async function grant(cluster: Cluster, count: number): Promise<void> {
  const connection = await cluster.connect(await cluster.leader())
  const end = performance.now() + (2 * TTL_MIN + count / GRANTS_PER_SECOND) * 1_000
  await times(count, async number => {
    const ttl = Math.ceil((end - performance.now()) / 1_000)
    if (ttl < TTL_MIN)
      throw new Error(`this machine grants fewer than ${GRANTS_PER_SECOND} leases per second`)
    const lease = readLease(await connection.call(METHOD.leaseGrant, grantRequest(ttl), CALL_MS))
    await connection.call(METHOD.put, leasedPutRequest(Buffer.from(`leased/${number}`), lease), CALL_MS)
  })
  connection.close()
  await sleep(end - performance.now())
}

async function rowOf(cluster: Cluster, count: number): Promise<string[]> {
  const client = await clientOf(cluster, 0)
  const deletions = client.watch({ prefix: 'leased/' }, { only: 'delete' })
  await deletions.started
  await grant(cluster, count)
  const prober = new Prober(cluster, METHOD.put, putRequest(Buffer.from('probe'), Buffer.from('value')))
  const { seconds, cpu } = await costOf(cluster, async () => {
    let left = count
    for await (const _ of deletions) if (--left === 0) return
    throw new Error('the watch has ended')
  })
  const { pauseMs, failed } = await prober.stop()
  await client.close()
  return [String(count), figure(seconds), figure((cpu / count) * 1e6), figure(pauseMs), String(failed)]
}
