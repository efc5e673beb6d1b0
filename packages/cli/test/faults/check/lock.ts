/** An acknowledged write under a fencing token. */
export interface Fenced {
  readonly token: number
  readonly revision: number
}

/** An increment of a counter that only the lock protects. */
export interface FencedWrite extends Fenced {
  /** The value that the holder read; it wrote one more. */
  readonly read: number
  /** The value that the write replaced. */
  readonly replaced: number
  readonly afterRelease: boolean
}

function* checkTokens(writes: readonly Fenced[]): Generator<string> {
  let newest = 0
  for (const { token, revision } of writes.toSorted((a, b) => a.revision - b.revision)) {
    if (token < newest)
      yield `the write with token ${token} at revision ${revision} was accepted after one with token ${newest}`
    newest = Math.max(newest, token)
  }
}

/** `counter` is the value at the end. `others` went to other keys under the same lock. */
export function* checkLock(
  writes: readonly FencedWrite[],
  counter: number,
  others: readonly Fenced[] = [],
): Generator<string> {
  yield* checkTokens([...writes, ...others])
  let written = 0
  for (const { token, revision, read, replaced, afterRelease } of writes.toSorted(
    (a, b) => a.revision - b.revision,
  )) {
    const write = `the write with token ${token} at revision ${revision}`
    if (afterRelease) yield `${write} was accepted after the lock was released`
    if (read !== replaced) yield `${write} replaced ${replaced}, but its holder had read ${read}`
    if (replaced < written) yield `${write} found the counter back at ${replaced}, after ${written}`
    written = read + 1
  }
  if (counter < written) yield `the counter ends at ${counter}, but ${written} was acknowledged`
}
