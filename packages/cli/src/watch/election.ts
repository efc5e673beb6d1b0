import { concatBytes, prefixEnd, utf8 } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import { DONE } from '../exitStatus.js'
import type { Connection } from '../connection.js'
import { whyCanceled } from './follow.js'

/** Tells who leads an election, and again whenever that or the proposal has changed. */
export async function observeElection(
  connection: Connection,
  name: Uint8Array,
  tell: (leader: pb.RangeResponse) => void,
): Promise<number> {
  const queue = concatBytes(name, utf8('/'))
  const range = { key: queue, range_end: prefixEnd(queue)! }
  const first = {
    ...range,
    limit: 1,
    sort_order: pb.RangeRequestSortOrder.ASCEND,
    sort_target: pb.RangeRequestSortTarget.CREATE,
  }
  let told = 0
  const look = async (): Promise<number> => {
    const response = await connection.call('etcdserverpb.KV/Range', first)
    const revision = response.kvs[0]?.mod_revision ?? told
    if (revision !== told) tell(response)
    told = revision
    return response.header?.revision ?? 0
  }
  const begun = await look()
  for await (const response of connection.watch({ ...range, start_revision: begun + 1 })) {
    if (response.canceled) throw new Error(whyCanceled(response))
    if (response.events.length > 0) await look()
  }
  return DONE
}
