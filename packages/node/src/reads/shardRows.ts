import { encodeReply, LIMITS, type ClientRequest } from '@kvorum/model'
import { readShardRows } from '@kvorum/machine'
import { answerCall, failCall, type Call } from '../calls/calls.js'
import { callMoved } from '../calls/moved.js'
import { hasKeysOf } from '../calls/routing.js'
import { shardOfGroup } from '../state/groupMachine.js'
import { headerTerm } from '../state/headers.js'
import type { Group, Turn } from '../state/state.js'
import { takeReadView } from '../store/readView.js'
import { runTask } from '../store/tasks.js'
import { keepHistory } from './keptHistory.js'

/** No larger message goes to another node. */
const ROWS_BYTES_MAX = LIMITS.frameBytesMax - LIMITS.requestOverheadBytes

/**
 * Rows of a shard for a node that has no replica of it, and makes a hash or a snapshot file of all shards (standing.ts).
 * Rows hold versions, so all of what it may read at its revision is there, until a compaction removes it: the answer says how far that is.
 * Each page is a linearizable read. If a new leader showed an older state, a version that has moved between tables would be missed.
 */
export function serveRows(
  turn: Turn,
  group: Group,
  call: Call,
  request: Extract<ClientRequest, { kind: 'rows' }>,
): void {
  const shard = shardOfGroup(group)
  if (shard === null || group.machine.installing) {
    failCall(turn, call, 'notLeader')
    return
  }
  if (!hasKeysOf(group, request)) {
    callMoved(turn, group, call)
    return
  }
  const compactRevision = keepHistory(turn, group, shard, request)
  const { reader, view } = takeReadView(turn, shard)
  runTask(turn, {
    group: group.id,
    view,
    step: readShardRows(reader, request.need),
    done: (later, rows) => {
      const body = encodeReply({ kind: 'rows', compactRevision, ...rows })
      const header = { revision: shard.revision, term: headerTerm(later.state) }
      if (body.length > ROWS_BYTES_MAX) failCall(later, call, 'responseTooLarge')
      else answerCall(later, call, header, body)
    },
    failed: later => failCall(later, call, 'unhealthy'),
    holdsLayers: false,
  })
}
