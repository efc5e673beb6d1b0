import type { OpenStream } from './transport.js'

/**
 * Waits for a stream that may need a connection and a token first. Rejects with the signal's reason as soon as it is
 * aborted, and cancels a stream that opens after that.
 */
export function openedUnless<Request, Response>(
  signal: AbortSignal,
  opening: Promise<OpenStream<Request, Response>>,
): Promise<OpenStream<Request, Response>> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error)
    if (signal.aborted) abort()
    else signal.addEventListener('abort', abort, { once: true })
    void opening
      .then(open => (signal.aborted ? open.stream.cancel() : resolve(open)), reject)
      .finally(() => signal.removeEventListener('abort', abort))
  })
}
