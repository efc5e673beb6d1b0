import { ok, prefixRange, refuse, utf8, type KvError, type Result } from '@kvorum/model'
import { emptyAnswer, jsonAnswer, revisionHeader, type Answer } from '../kv/answer.js'
import { EventStream } from '../kv/eventStream.js'
import { follow } from '../kv/follow.js'
import type { Listener } from '../kv/listeners.js'
import type { Exchange } from '../kv/operation.js'
import { problemOf } from '../kv/problem.js'
import { look, type Seen, type Wish } from './instances.js'

export interface Wait {
  /** Null: what happens from now on. */
  readonly after: number | null
  readonly seconds: number
}

/** Whether two looks have shown the same. */
const isSame = (one: Seen, other: Seen): boolean =>
  JSON.stringify(one.instances) === JSON.stringify(other.instances)

export const seenAnswer = ({ revision, instances }: Seen): Answer => jsonAnswer({ revision }, { instances })

const NOTHING: Seen = { revision: 0, instances: [], folders: [] }

/** Answers when the instances that were asked for are others than before, with all of them. */
export async function waitForService(
  exchange: Exchange,
  wish: Wish,
  { after, seconds }: Wait,
): Promise<Answer> {
  const { calls, listeners, signal } = exchange
  // Before the first revision there was nothing.
  const known = after === 0 ? ok(NOTHING) : await look(calls, wish, after ?? 0)
  if (!known.ok) return problemOf(known.error)
  const over = new AbortController()
  const listener = { beat: () => {}, cut: () => over.abort() }
  if (!listeners.enter(listener)) return problemOf(refuse('tooManyRequests').error)
  let isLate = false
  const timeout = setTimeout(() => {
    isLate = true
    over.abort()
  }, seconds * 1000)
  const gone = (): void => over.abort()
  signal.addEventListener('abort', gone, { once: true })
  if (signal.aborted) gone()
  try {
    for (;;) {
      const now = await look(calls, wish)
      if (!now.ok) return problemOf(now.error)
      if (!isSame(known.value, now.value)) return seenAnswer(now.value)
      if (isLate) return emptyAnswer(204, revisionHeader(now.value))
      const change = await nextChange(exchange, now.value, over.signal)
      if (!change.ok && !isLate) return problemOf(change.error)
    }
  } finally {
    clearTimeout(timeout)
    signal.removeEventListener('abort', gone)
    listeners.leave(listener)
    over.abort()
  }
}

/** The instances that were asked for, and again whenever they are others. */
export async function streamService(exchange: Exchange, wish: Wish): Promise<Answer | null> {
  const { calls, listeners, signal } = exchange
  const first = await look(calls, wish)
  if (!first.ok) return problemOf(first.error)
  const over = new AbortController()
  let stream: EventStream | null = null
  const listener: Listener = { beat: () => stream?.beat(), cut: () => stream?.cut() }
  if (!listeners.enter(listener)) return problemOf(refuse('tooManyRequests').error)
  const gone = (): void => {
    listeners.leave(listener)
    over.abort()
  }
  stream = new EventStream(exchange.takeOver(), listener, listeners, () => {})
  stream.begin(first.value.revision)
  signal.addEventListener('abort', gone)
  if (signal.aborted) gone()
  const ended = await tellAll(exchange, wish, { stream, first: first.value, signal: over.signal })
  if (!over.signal.aborted) stream.fail(ended)
  return null
}

interface Telling {
  readonly stream: EventStream
  readonly first: Seen
  readonly signal: AbortSignal
}

/** Until it cannot go on: why. A client that reads slowly gets the newest state when it is ready for it. */
async function tellAll(exchange: Exchange, wish: Wish, { stream, first, signal }: Telling): Promise<KvError> {
  let told: Seen | null = null
  for (let now = first; ;) {
    const { revision, instances } = now
    if (told === null || !isSame(told, now)) {
      await taken(signal, done => stream.state(revision, { revision, instances }, done))
      told = now
    }
    const change = await nextChange(exchange, now, signal)
    if (!change.ok) return change.error
    const next = await look(exchange.calls, wish)
    if (!next.ok) return next.error
    now = next.value
  }
}

const taken = (signal: AbortSignal, write: (done: () => void) => void): Promise<void> =>
  new Promise(resolve => {
    const done = (): void => {
      signal.removeEventListener('abort', done)
      resolve()
    }
    signal.addEventListener('abort', done)
    write(done)
  })

/** Resolves when something was written where the instances are. */
async function nextChange(exchange: Exchange, seen: Seen, signal: AbortSignal): Promise<Result<null>> {
  const meta = await exchange.calls.meta()
  if (!meta.ok) return meta
  if (signal.aborted) return refuse('canceled')
  const over = new AbortController()
  return new Promise(resolve => {
    const settle = (result: Result<null>): void => {
      over.abort()
      signal.removeEventListener('abort', gone)
      resolve(result)
    }
    const gone = (): void => settle(refuse('canceled'))
    signal.addEventListener('abort', gone, { once: true })
    const follower = {
      begun: () => {},
      events: () => settle(ok(null)),
      told: () => {},
      ended: (error: KvError) => settle({ ok: false, error }),
    }
    for (const folder of seen.folders) {
      const stretch = { range: prefixRange(utf8(folder)), after: seen.revision }
      follow(exchange, meta.value, stretch, follower, over.signal)
    }
  })
}
