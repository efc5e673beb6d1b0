/** A signal that is aborted along with any of its sources, and with the same reason. */
export interface LinkedSignal {
  readonly signal: AbortSignal
  /** Detaches it from its sources. Call this when the work is over. */
  readonly unlink: () => void
}

/** Is told the reason when its source is aborted. */
export type Follower = Pick<AbortController, 'abort'>

interface Following {
  readonly followers: Set<Follower>
  readonly listener: () => void
}

/** All followers of one source share a listener: Node.js warns about more than ten, and adds each one more slowly. */
const followings = new WeakMap<AbortSignal, Following>()

/**
 * Replaces `AbortSignal.any`. In Node.js 20 a source keeps an entry for every signal that was ever derived from it, so
 * a long-lived one, such as a program's shutdown signal, would grow with each call.
 */
export function linkSignals(...given: readonly (AbortSignal | undefined)[]): LinkedSignal {
  const sources = given.filter(source => source !== undefined && source !== null)
  if (sources.length === 1) return { signal: sources[0]!, unlink: () => undefined }
  const controller = new AbortController()
  const aborted = sources.find(source => source.aborted)
  if (aborted !== undefined) controller.abort(aborted.reason)
  else for (const source of sources) follow(source, controller)
  return { signal: controller.signal, unlink: () => sources.forEach(source => unfollow(source, controller)) }
}

/** Followers are told in the order in which they came. One that comes after the abort is not told. */
export function follow(source: AbortSignal, follower: Follower): void {
  const { followers, listener } = followings.get(source) ?? beginFollowing(source)
  if (followers.size === 0) source.addEventListener('abort', listener, { once: true })
  followers.add(follower)
}

export function unfollow(source: AbortSignal, follower: Follower): void {
  const following = followings.get(source)
  following?.followers.delete(follower)
  if (following?.followers.size === 0) source.removeEventListener('abort', following.listener)
}

function beginFollowing(source: AbortSignal): Following {
  const followers = new Set<Follower>()
  // Polyfills do not all call a listener with the signal as `this`.
  const listener = (): void => followers.forEach(follower => follower.abort(source.reason))
  const following = { followers, listener }
  followings.set(source, following)
  return following
}

/** Stops waiting for `work` when the signal is aborted; the work itself continues. */
export function unlessAborted<Value>(work: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const follower: Follower = { abort: reject }
    follow(signal, follower)
    work.finally(() => unfollow(signal, follower)).then(resolve, reject)
  })
}
