import type { StreamOut } from './handler.js'

/** Messages that the transport has not taken: a file is not read faster than the client takes it. */
const AHEAD_MAX = 4

/** Sends, and waits where too much is under way. Returns at once when the client has gone. */
export function steadySender<Message>(
  out: Pick<StreamOut<Message>, 'send'>,
  signal: AbortSignal,
): (message: Message) => Promise<void> {
  let ahead = 0
  let wake: (() => void) | null = null
  const goOn = (): void => {
    wake?.()
    wake = null
  }
  signal.addEventListener('abort', goOn, { once: true })
  return async message => {
    while (ahead >= AHEAD_MAX && !signal.aborted) {
      await new Promise<void>(resolve => {
        wake = resolve
      })
    }
    ahead++
    out.send(message, () => {
      ahead--
      goOn()
    })
  }
}
