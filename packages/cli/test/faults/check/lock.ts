/** An acknowledged increment of a counter that only the lock protects. */
export interface FencedWrite {
  readonly token: number
  readonly revision: number
  /** The value that the holder read; it wrote one more. */
  readonly read: number
  /** The value that the write replaced. */
  readonly replaced: number
  readonly afterRelease: boolean
}

/** `counter` is the value at the end. */
export function* checkLock(writes: readonly FencedWrite[], counter: number): Generator<string> {
  let newestToken = 0
  let written = 0
  for (const { token, revision, read, replaced, afterRelease } of writes.toSorted(
    (a, b) => a.revision - b.revision,
  )) {
    const write = `the write with token ${token} at revision ${revision}`
    if (afterRelease) yield `${write} was accepted after the lock was released`
    if (token < newestToken) yield `${write} was accepted after one with token ${newestToken}`
    if (read !== replaced) yield `${write} replaced ${replaced}, but its holder had read ${read}`
    if (replaced < written) yield `${write} found the counter back at ${replaced}, after ${written}`
    newestToken = Math.max(newestToken, token)
    written = read + 1
  }
  if (counter < written) yield `the counter ends at ${counter}, but ${written} was acknowledged`
}
