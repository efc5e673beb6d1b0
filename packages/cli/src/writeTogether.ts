import type { Init, pb } from '@kvorum/protocol'
import type { Connection } from './connection.js'
import { hasTooManyBytes } from './inParts.js'

/** In one transaction. That adds a few bytes, so the largest values that a server takes are sent as a plain put. */
export async function writeTogether(
  connection: Connection,
  success: readonly Init<pb.RequestOp>[],
): Promise<void> {
  try {
    await connection.call('etcdserverpb.KV/Txn', { success })
  } catch (error) {
    const put = success.length === 1 ? success[0]!.request_put : null
    if (!put || !hasTooManyBytes(error)) throw error
    await connection.call('etcdserverpb.KV/Put', put)
  }
}
