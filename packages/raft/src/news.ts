import type { Millis, ReplicaId } from '@kvorum/model'
import type { Progress } from './progress.js'
import type { Raft } from './raft.js'

/**
 * When a leader tells followers about a new commit index. Under load it waits for the next append to carry the news, which
 * saves a message, a response and a turn for each follower and each change. If none comes in time, it sends a separate
 * message, which is not acknowledged. It does not wait if the group was idle, or if a client is waiting at that follower.
 */

/** The longest wait, as a share of the heartbeat interval. It bounds the extra delay for readers and watchers at followers. */
const PATIENCE_SHARE = 1 / 32

/** The commit index has moved. */
export function planNews(raft: Raft): void {
  const { now, committedAt } = raft
  if (now <= committedAt) return
  const patience = raft.options.heartbeatMs * PATIENCE_SHARE
  raft.newsDue = now - committedAt <= patience ? now + patience : 0
  raft.committedAt = now
}

/** A client at this follower is waiting for the commit index. Returns true if it was being held back. */
export function hurryNews(raft: Raft, to: ReplicaId): boolean {
  const progress = raft.progress.get(to)
  if (raft.newsDue === 0 || progress === undefined || !lacksNews(raft, progress)) return false
  progress.nudge = true
  raft.dirty = true
  return true
}

/** Stops waiting for an append once the time is up. */
export function releaseNews(raft: Raft): void {
  if (raft.newsDue === 0 || raft.newsDue > raft.now) return
  raft.newsDue = 0
  raft.dirty = true
}

export const isNewsDue = (raft: Raft, progress: Progress): boolean =>
  raft.newsDue === 0 && lacksNews(raft, progress)

/** When the wait ends. Infinity: nothing is being held back. */
export function nextNews(raft: Raft): Millis {
  if (raft.newsDue === 0) return Infinity
  for (const progress of raft.progress.values()) if (lacksNews(raft, progress)) return raft.newsDue
  return Infinity
}

const lacksNews = ({ commit }: Raft, { kind, next, sentCommit }: Progress): boolean =>
  kind === 'replicate' && Math.min(commit, next - 1) > sentCommit
