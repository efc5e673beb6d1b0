import t from 'tap'
import { groupId, unpooledCopy, type ClientRequest } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { ALL, get, leader, pairs, put } from './requests.js'

const BLOCK_BYTES = 8 * 1024

/** As if its command had arrived in a buffer with other data. */
function inLargerBuffer(request: ClientRequest): ClientRequest {
  if (request.kind !== 'write') return request
  const block = unpooledCopy(new Uint8Array(BLOCK_BYTES))
  block.set(request.command)
  return { ...request, command: block.subarray(0, request.command.length) }
}

function bytesKeptByEntries({ state }: MiniNode): number {
  const { entries } = state.groups.get(groupId(1))!.raft!.cache
  return [...new Set(entries.map(({ data }) => data.buffer))].reduce(
    (sum, { byteLength }) => sum + byteLength,
    0,
  )
}

t.test('old entries in memory do not keep the buffers alive that they arrived in', async t => {
  const cluster = new MiniCluster()
  const first = leader(cluster)
  const away = cluster.nodes.find(node => node !== first)!
  away.up = false
  for (let at = 0; at < 200; at++) cluster.ask(first, inLargerBuffer(put('key', `${at}`)))
  t.ok(bytesKeptByEntries(first) >= 200 * BLOCK_BYTES, 'new entries are not copied')

  cluster.run(6_000)
  for (const node of cluster.nodes) if (node !== away) t.ok(bytesKeptByEntries(node) < BLOCK_BYTES)

  away.restart()
  cluster.run(1_000)
  t.same(pairs(cluster.ask(away, get(ALL, true))), ['key=199@201'], 'the copies bring a member up to date')
})
