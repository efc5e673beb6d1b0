import type { ClientResult, WatchResponse } from '@kvorum/model'
import type { Answered, StreamListener } from './nodeConfig.js'
import type { Held } from './storeJobs.js'

/** Who waits for a process: clients for their answers, watches for news. Their connections end with it. */
export class Callers {
  readonly #requests = new Map<number, Answered>()
  readonly #streams = new Map<number, StreamListener>()
  readonly #holds = new Map<number, (held: Held | null) => void>()
  #nextHold = 1
  #nextRequest = 1
  #nextStream = 1

  get awaitAnswers(): boolean {
    return this.#requests.size > 0
  }

  request(answered: Answered): number {
    const id = this.#nextRequest++
    this.#requests.set(id, answered)
    return id
  }

  forget(id: number): void {
    this.#requests.delete(id)
  }

  reply(id: number, result: ClientResult): void {
    const answered = this.#requests.get(id)
    this.#requests.delete(id)
    answered?.(result)
  }

  hold(told: (held: Held | null) => void): number {
    const id = this.#nextHold++
    this.#holds.set(id, told)
    return id
  }

  held(id: number, held: Held | null): void {
    const told = this.#holds.get(id)
    this.#holds.delete(id)
    told?.(held)
  }

  openStream(listener: StreamListener): number {
    const stream = this.#nextStream++
    this.#streams.set(stream, listener)
    return stream
  }

  hasStream(stream: number): boolean {
    return this.#streams.has(stream)
  }

  /** False: it was closed before, or lost. */
  closeStream(stream: number): boolean {
    return this.#streams.delete(stream)
  }

  receive(stream: number, response: WatchResponse): void {
    this.#streams.get(stream)?.receive(response)
  }

  loseAll(): void {
    const requests = [...this.#requests.values()]
    const streams = [...this.#streams.values()]
    this.#requests.clear()
    this.#streams.clear()
    for (const answered of requests) answered('lost')
    for (const stream of streams) stream.lost()
    for (const id of this.#holds.keys()) this.held(id, null)
  }
}
