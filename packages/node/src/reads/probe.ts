import { TABLES } from '@kvorum/machine'
import { META_GROUP, type ClientRequest, type Reply, type StoreAnswer, type StoreNeed } from '@kvorum/model'
import { answerPlainly, type Call } from '../calls/calls.js'
import { isElsewhere } from '../calls/remotes.js'
import { inOracleMode } from '../state/membership.js'
import type { NodeState, Turn } from '../state/state.js'
import { runTask } from '../store/tasks.js'

/**
 * A liveness check is a serializable read. With several shards, or with shards on other members, such a read may need a majority,
 * and whoever restarts dead processes would restart all members when the majority is lost. There the check reads a row of this
 * node's own store instead.
 */
export const probesStore = (state: NodeState, request: ClientRequest): boolean =>
  request.kind === 'read' &&
  request.isProbe === true &&
  (inOracleMode(state) || state.shards.shards.some(({ group }) => isElsewhere(state, group)))

export function probeStore(turn: Turn, call: Call): void {
  const answer = (later: Turn): void => answerPlainly(later, call, { revision: 0, term: 0 }, NOT_FOUND)
  runTask(turn, {
    group: META_GROUP,
    view: null,
    step: fetchAnyRow(),
    done: answer,
    // A snapshot replaces the meta group's state, which is a sign of life, too.
    failed: answer,
    holdsLayers: false,
  })
}

function* fetchAnyRow(): Generator<StoreNeed, void, StoreAnswer> {
  yield { gets: [Uint8Array.of(TABLES.current)], scans: [] }
}

const NOT_FOUND: Reply = { kind: 'op', op: { kind: 'range', kvs: [], more: false, count: 0 } }
