import { pointRange, prefixRange, refuse, type KvError, type WatchEvent } from '@kvorum/model'
import { emptyAnswer, jsonAnswer, revisionHeader, type Answer } from './answer.js'
import { conditionOf } from './conditions.js'
import { eventOf } from './entries.js'
import { beginning, follow, type Stretch } from './follow.js'
import { PAGE_KEYS_MAX } from './getQuery.js'
import { bytesOf, PAGE_BYTES } from './listPage.js'
import type { Exchange } from './operation.js'
import { problemOf } from './problem.js'
import { readKey } from './reads.js'
import { missing, valueUnder } from './value.js'

export interface Wait {
  /** Null: what happens from now on. */
  readonly after: number | null
  readonly seconds: number
}

/** Answers when a key has changed, with what it has become. */
export async function waitForKey(exchange: Exchange, { after, seconds }: Wait): Promise<Answer> {
  const { calls, key, request } = exchange
  const condition = conditionOf(request.headers)
  const now = await readKey(calls, key)
  if (!now.ok) return problemOf(now.error)
  const { kv, revision } = now.value
  if (after !== null && after > revision) return problemOf(refuse('futureRevision').error)
  if (after !== null && kv !== null && kv.mod > after) return valueUnder(condition, now.value)
  if (after !== null && kv === null && after > 0) {
    const then = await readKey(calls, key, after)
    if (!then.ok) return problemOf(then.error)
    if (then.value.kv !== null) return missing(revision)
  }
  if (after !== null && kv !== null && kv.mod < after && after < revision) {
    // A restore brings back older values and compacts the history, so the client may have another value than this.
    const then = await readKey(calls, key, after)
    if (!then.ok)
      return then.error.code === 'compacted' ? valueUnder(condition, now.value) : problemOf(then.error)
  }
  const news = await firstNews(exchange, { range: pointRange(key), after: revision }, seconds)
  if (news.kind === 'refused') return problemOf(news.error)
  if (news.kind === 'nothing') return unchanged(news.revision)
  const last = news.events.at(-1)!
  return last.kind === 'put'
    ? valueUnder(condition, { kv: last.kv, revision: last.kv.mod })
    : missing(last.kv.mod)
}

/** Answers when any key below the prefix has changed, with the changes: none is left out from one call to the next. */
export async function waitForPrefix(exchange: Exchange, { after, seconds }: Wait): Promise<Answer> {
  const range = prefixRange(exchange.key)
  const from = await beginning(exchange, range, after)
  if (!from.ok) return problemOf(from.error)
  const news = await firstNews(exchange, { range, after: from.value }, seconds)
  if (news.kind === 'refused') return problemOf(news.error)
  if (news.kind === 'nothing') return unchanged(news.revision)
  return jsonAnswer({ revision: news.events.at(-1)!.kv.mod }, { events: news.events.map(eventOf) })
}

const unchanged = (revision: number): Answer => emptyAnswer(204, revisionHeader({ revision }))

type News =
  | { readonly kind: 'events'; readonly events: readonly WatchEvent[] }
  /** Up to this revision. */
  | { readonly kind: 'nothing'; readonly revision: number }
  | { readonly kind: 'refused'; readonly error: KvError }

/** The node is asked how far it has looked; where it does not say, the client hears of no progress. */
const LAST_WORD_MS = 2_000

async function firstNews(exchange: Exchange, stretch: Stretch, seconds: number): Promise<News> {
  const meta = await exchange.calls.meta()
  if (!meta.ok) return { kind: 'refused', error: meta.error }
  const { listeners, signal } = exchange
  const over = new AbortController()
  return new Promise(resolve => {
    let gathered: readonly WatchEvent[] = []
    let bytes = 0
    const settle = (news: News): void => {
      over.abort()
      listeners.leave(listener)
      resolve(gathered.length > 0 ? { kind: 'events', events: gathered } : news)
    }
    // The node sends each revision on its own. With only one per request, a client that is behind might never catch up.
    const gather = (events: readonly WatchEvent[]): void => {
      const answer = (): void => settle({ kind: 'events', events })
      bytes += bytesOf(events.map(({ kv }) => kv))
      if (gathered.length === 0) queueMicrotask(answer)
      else if (gathered.length + events.length > PAGE_KEYS_MAX || bytes > PAGE_BYTES) return answer()
      gathered = gathered.concat(events)
    }
    const refused = (error: KvError): void => settle({ kind: 'refused', error })
    const gone = (): void => refused(refuse('canceled').error)
    const listener = { beat: () => {}, cut: gone }
    if (!listeners.enter(listener)) return refused(refuse('tooManyRequests').error)
    const follower = {
      begun: () => {},
      events: gather,
      told: (revision: number) => settle({ kind: 'nothing', revision: Math.max(revision, stretch.after) }),
      ended: refused,
    }
    const ask = follow(exchange, meta.value, stretch, follower, over.signal)
    // Refused at once: nothing would clear the timers.
    if (over.signal.aborted) return
    const later = (ms: number, act: () => void): void => {
      const timer = setTimeout(act, ms)
      over.signal.addEventListener('abort', () => clearTimeout(timer))
    }
    later(seconds * 1000, ask)
    later(seconds * 1000 + LAST_WORD_MS, () => settle({ kind: 'nothing', revision: stretch.after }))
    signal.addEventListener('abort', gone)
    if (signal.aborted) gone()
  })
}
