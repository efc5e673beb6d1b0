import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import type { KvError, WatchEvent } from '@kvorum/model'
import type { Answer } from './answer.js'
import { eventOf } from './entries.js'
import type { Listener, Listeners } from './listeners.js'
import { problemOf } from './problem.js'

const HEAD = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store',
  // Asks proxies to pass events on as they come.
  'x-accel-buffering': 'no',
}

const problemEvent = ({ body }: Answer): string => `event: problem\ndata: ${String(body)}\n\n`

/**
 * An `EventSource` gives up for good after any status but 200. So when it resumes, a refusal that will pass is sent as a stream that
 * ends at once, after which it tries again.
 */
export function forEventSource(headers: IncomingHttpHeaders, answer: Answer): Answer {
  if (answer.status !== 503 && answer.status !== 429) return answer
  const resumes = headers.accept === HEAD['content-type'] && headers['last-event-id'] !== undefined
  return resumes ? { status: 200, headers: HEAD, body: problemEvent(answer) } : answer
}

/** Beats without anything taken, after which a client counts as gone. */
const STILL_BEATS_MAX = 4

/** The text of one stream: events as browsers read them (`EventSource`). */
export class EventStream {
  readonly #response: ServerResponse
  readonly #listener: Listener
  readonly #listeners: Listeners
  readonly #ask: () => void
  #waiting = 0
  #taken = 0
  #takenBefore = 0
  #stillBeats = 0

  /** `ask`: for how far the store is. */
  constructor(response: ServerResponse, listener: Listener, listeners: Listeners, ask: () => void) {
    this.#response = response
    this.#listener = listener
    this.#listeners = listeners
    this.#ask = ask
  }

  begin(revision: number): void {
    // Its client may go at any moment; that is heard of elsewhere.
    this.#response.on('error', () => {})
    this.#response.writeHead(200, HEAD)
    this.passed(revision)
  }

  /** An event of its own for each. The last one of a revision has its number, so that no half of one is left out later. */
  changes(events: readonly WatchEvent[], taken: () => void): void {
    events.forEach((event, at) => {
      const { mod } = event.kv
      const id = events[at + 1]?.kv.mod === mod ? '' : `id: ${mod}\n`
      const isLast = at === events.length - 1
      this.#write(`${id}data: ${JSON.stringify(eventOf(event))}\n\n`, isLast ? taken : undefined)
    })
  }

  /** How things are at this revision. */
  state(revision: number, data: object, taken: () => void): void {
    this.#write(`id: ${revision}\ndata: ${JSON.stringify(data)}\n\n`, taken)
  }

  /** The client has everything up to this revision: it need not go back behind it, where history may be compacted. */
  passed(revision: number): void {
    this.#write(`id: ${revision}\n\n`)
  }

  /** It cannot go on. */
  fail(error: KvError): void {
    this.#write(problemEvent(problemOf(error)))
    this.#response.end()
  }

  beat(): void {
    const isStill = this.#waiting > 0 && this.#taken === this.#takenBefore
    this.#stillBeats = isStill ? this.#stillBeats + 1 : 0
    this.#takenBefore = this.#taken
    if (this.#stillBeats >= STILL_BEATS_MAX) return this.cut()
    if (this.#waiting > 0) return
    this.#write(':\n\n')
    this.#ask()
  }

  cut(): void {
    this.#response.destroy()
  }

  #write(text: string, taken?: () => void): void {
    if (this.#response.destroyed || this.#response.writableEnded) return
    const { length } = text
    this.#waiting++
    this.#listeners.wait(this.#listener, length)
    this.#response.write(text, () => {
      this.#waiting--
      this.#taken++
      this.#listeners.wait(this.#listener, -length)
      taken?.()
    })
  }
}
