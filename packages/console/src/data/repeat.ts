export interface Repeated {
  readonly stop: () => void
}

/**
 * Does `work` now and again, one at a time, and not while nobody looks at the page. `everyMs`: between two beginnings; an
 * answer that takes longer delays the next question.
 */
export function repeat(everyMs: () => number, work: (signal: AbortSignal) => Promise<void>): Repeated {
  const ended = new AbortController()
  let timer: ReturnType<typeof setTimeout> | undefined
  let isWorking = false

  async function turn(): Promise<void> {
    if (isWorking || document.hidden || ended.signal.aborted) return
    isWorking = true
    clearTimeout(timer)
    const began = performance.now()
    try {
      await work(ended.signal)
    } finally {
      isWorking = false
      timer = setTimeout(() => void turn(), Math.max(0, began + everyMs() - performance.now()))
    }
  }

  const look = (): void => void turn()
  document.addEventListener('visibilitychange', look)
  look()
  return {
    stop: () => {
      ended.abort()
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', look)
    },
  }
}
