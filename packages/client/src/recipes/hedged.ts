import type { Clock } from '../clock.js'
import { inDoubt, isIndeterminate } from '../error.js'

/** By then the client avoids a silent server, and the cluster has usually replaced a silent leader. */
const SECOND_AFTER_MS = 2_500

/** For a write that may be applied twice. If `first` is slow, a second one is sent beside it, and either will do. */
export function hedged<Result>(
  clock: Clock,
  first: Promise<Result>,
  send: () => Promise<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    let second: Promise<Result> | null = null
    const cancel = clock.timer(SECOND_AFTER_MS, () => {
      second = send()
      second.then(resolve, () => undefined)
    })
    const failed = async (error: unknown): Promise<Result> => {
      if (second === null) throw error
      return second.catch((other: unknown) => Promise.reject(isIndeterminate(other) ? inDoubt(error) : error))
    }
    first.finally(cancel).catch(failed).then(resolve, reject)
  })
}
