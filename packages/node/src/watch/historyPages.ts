import { refuse, type KeyRange, type Result, type Revision } from '@kvorum/model'
import { readHistory, type HistoryOptions, type MergedHistory } from '@kvorum/machine'
import type { Turn } from '../state/state.js'
import { runTask } from '../store/tasks.js'
import type { ShardHub } from './hub.js'
import { shardsOf, takeHubView, type HubShards } from './hubState.js'
import { readRemote } from './remoteHistory.js'

/** Revisions in one page of history, as in etcd. */
export const PAGE_REVISIONS = 1000

export interface PageRequest {
  readonly range: KeyRange
  readonly from: Revision
  readonly prev: boolean
  readonly isWanted?: HistoryOptions['isWanted']
  /** See WatchCreate. Like `isWanted` and `isOver`, it applies only to reads of this node's store. */
  readonly revisionBytesMax: number
  /** Whether nobody wants the page any more. */
  readonly isOver: () => boolean
  /** Called exactly once, with the shards as they are by then. */
  readonly done: (turn: Turn, page: Result<MergedHistory>, shards: HubShards) => void
}

/** Reads a page of a hub's history: from this node's store, or from the leaders of shards that are elsewhere. */
export function readPage(turn: Turn, hub: ShardHub, shards: HubShards, request: PageRequest): void {
  if (hub.remote === null) {
    readStored(turn, hub, shards, request)
    return
  }
  const { range, from, prev, done } = request
  readRemote(turn, hub.remote.shards, { range, from, to: shards.revision, prev }, (later, page) => {
    later.state.hub.remote.hasNews = true
    done(later, page, shardsOf(later, hub) ?? shards)
  })
}

function readStored(turn: Turn, hub: ShardHub, shards: HubShards, request: PageRequest): void {
  const { range, from, prev, isWanted, revisionBytesMax, isOver, done } = request
  const { reader, view } = takeHubView(turn, shards, range)
  const bounds = { revisionsMax: PAGE_REVISIONS, bytesMax: turn.state.options.limits.pageBytesMax }
  const failed = (later: Turn): void => done(later, refuse('canceled'), shards)
  runTask(turn, {
    group: hub.groups[0]!,
    groups: hub.groups,
    view,
    step: readHistory(reader, from, shards.revision, bounds, { range, prev, isWanted, revisionBytesMax }),
    done: (later, page) => {
      const now = shardsOf(later, hub)
      if (now === null) return failed(later)
      done(later, page, now)
      later.out.again = true
    },
    failed,
    isOver,
    holdsLayers: false,
  })
}
