import { decodeReply, encodeShardCommand, NO_LEASE, pointRange, utf8, type KvNode } from '@kvorum/model'

/** A put by the shortest way. */
export async function putKey(node: KvNode, key: string, value: Uint8Array): Promise<void> {
  const op = { kind: 'put', key: utf8(key), value, lease: NO_LEASE } as const
  const rest = { prevKv: false, ignoreValue: false, ignoreLease: false }
  const command = encodeShardCommand({ kind: 'write', op: { ...op, ...rest } })
  const result = await node.request({ kind: 'write', ranges: [pointRange(utf8(key))], command })
  if (!result.ok) throw new Error(result.error.code)
}

/** How many keys there are, or why that cannot be said. */
export async function countKeys(node: KvNode): Promise<number | string> {
  const bounds = { revision: 0, minMod: 0, maxMod: 0, minCreate: 0, maxCreate: 0, limit: 0 }
  const range = { start: new Uint8Array(0), end: null }
  const how = { order: 'none', target: 'key', keysOnly: false, countOnly: false } as const
  const read = { kind: 'read', serializable: false, op: { kind: 'range', range, ...bounds, ...how } } as const
  const result = await node.request(read)
  if (!result.ok) return result.error.code
  const reply = decodeReply(result.value.body)
  return reply.kind === 'op' && reply.op.kind === 'range' ? reply.op.kvs.length : reply.kind
}
