import { isPage, type ClientResult, type OpReply } from '@kvorum/model'

/** What a pair takes besides its key and value. */
const PAIR_BYTES = 32
/** A first page stands for the rest of its range too, whose size nobody knows yet. */
const PAGES_EXPECTED = 4

/** Roughly how large the response to a read will be. */
export function resultBytes(result: ClientResult): number {
  if (!result.ok) return 0
  const { reply } = result.value
  return reply?.kind === 'op' ? opBytes(reply.op) : result.value.body.length
}

function opBytes(op: OpReply): number {
  let bytes = 0
  if (op.kind === 'txn') for (const response of op.responses) bytes += opBytes(response)
  if (op.kind !== 'range') return bytes
  for (const { key, value } of op.kvs) bytes += key.length + value.length + PAIR_BYTES
  return isPage(op) ? bytes * PAGES_EXPECTED : bytes
}
