/** Values from one server. Aborting the signal ends them. */
type Ask<Value> = (signal: AbortSignal) => AsyncGenerator<Value, void, undefined>

export interface Asking {
  /** How often to ask at most. */
  readonly times: number
  /** Calls back when it is time to ask again. Returns the function that cancels it. */
  readonly timer: (callback: () => void) => () => void
  /** Whether another server may do better. */
  readonly isRetryable: (error: unknown) => boolean
}

/**
 * Asks again while there is no answer, without giving up on those asked before: they may only be slow. Goes on with the first
 * that answers, and ends the others. Rejects when all that were asked have failed, or one has failed for good.
 */
export async function* firstToAnswer<Value>(
  ask: Ask<Value>,
  { times, timer, isRetryable }: Asking,
): AsyncGenerator<Value, void, undefined> {
  const waiting = new Set<AbortController>()
  let cancelTimer = (): void => undefined
  let isDecided = false
  const answered = new Promise<[IteratorResult<Value, void>, ReturnType<Ask<Value>>]>((resolve, reject) => {
    const start = (left: number): void => {
      const stop = new AbortController()
      const values = ask(stop.signal)
      waiting.add(stop)
      if (left > 1) cancelTimer = timer(() => start(left - 1))
      values.next().then(
        first => {
          if (!isDecided) waiting.delete(stop)
          isDecided = true
          resolve([first, values])
        },
        (error: Error) => {
          waiting.delete(stop)
          if (waiting.size === 0 || !isRetryable(error)) reject(error)
        },
      )
    }
    start(times)
  })
  const [first, values] = await answered.finally(() => {
    cancelTimer()
    for (const stop of waiting) stop.abort()
  })
  if (first.done === true) return
  try {
    yield first.value
    yield* values
  } finally {
    await values.return()
  }
}
