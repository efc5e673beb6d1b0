import { MalformedError, pointRange, prefixRange, refuse, type KvError, type WatchEvent } from '@kvorum/model'
import type { Answer } from './answer.js'
import { EventStream } from './eventStream.js'
import { beginning, follow } from './follow.js'
import type { Listener } from './listeners.js'
import type { Exchange } from './operation.js'
import { problemOf } from './problem.js'
import { whole } from './shape.js'

/**
 * Every change as an event, from `after` or from behind the last event that the client has seen. A refusal before the first
 * has a status of its own; a later one is the last event.
 */
export async function streamEvents(
  exchange: Exchange,
  isPrefix: boolean,
  after: number | null,
): Promise<Answer | null> {
  const { calls, key, request, listeners, signal } = exchange
  if (request.method === 'HEAD') throw new MalformedError('?watch cannot be used with HEAD: use GET')
  const range = isPrefix ? prefixRange(key) : pointRange(key)
  const from = await beginning(exchange, range, lastSeen(request.headers['last-event-id']) ?? after)
  if (!from.ok) return problemOf(from.error)
  const meta = await calls.meta()
  if (!meta.ok) return problemOf(meta.error)
  return new Promise(resolve => {
    const over = new AbortController()
    let stream: EventStream | null = null
    const listener: Listener = { beat: () => stream?.beat(), cut: () => stream?.cut() }
    if (!listeners.enter(listener)) return resolve(problemOf(refuse('tooManyRequests').error))
    const ended = (error: KvError): void => {
      over.abort()
      if (stream === null) resolve(problemOf(error))
      else stream.fail(error)
    }
    // What the client has not read yet counts until the connection is closed.
    const gone = (): void => {
      listeners.leave(listener)
      ended(refuse('canceled').error)
    }
    const follower = {
      begun: () => {
        stream = new EventStream(exchange.takeOver(), listener, listeners, ask)
        stream.begin(from.value)
        resolve(null)
      },
      events: (events: readonly WatchEvent[], taken: () => void) => stream!.changes(events, taken),
      told: (revision: number) => stream!.passed(revision),
      ended,
    }
    const ask = follow(exchange, meta.value, { range, after: from.value }, follower, over.signal)
    signal.addEventListener('abort', gone)
    if (signal.aborted) gone()
  })
}

const revision = whole(0, Number.MAX_SAFE_INTEGER)

/** Browsers send an empty one where they have seen none. */
const lastSeen = (header: string | string[] | undefined): number | null =>
  header === undefined || header === '' ? null : revision.read(header, 'Last-Event-ID')
