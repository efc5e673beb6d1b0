import { setTimeout as delay } from 'node:timers/promises'
import {
  isSameRange,
  LIMITS,
  ok,
  refuse,
  watchResponseBytes,
  type KeyRange,
  type KvError,
  type Result,
  type Revision,
  type WatchResponse,
} from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import type { Reading } from '../rpc/rangePages.js'
import { pagesOf } from '../services/readFolder.js'
import { entryOf, NOTHING, plus } from './amount.js'
import { holds } from './growth.js'
import type { Tally } from './tally.js'

/** How long it waits before it counts again. */
const AGAIN_MS = 250
/** How long a write waits until what was written before it is counted, and how often that is asked for. */
const CAUGHT_UP_MS = 1_000
const ASK_MS = 20

/** What it needs of an edge. */
export type FollowerEdge = Reading & Pick<Edge, 'logger'>

interface Waiting {
  readonly revision: Revision
  readonly resolve: () => void
  readonly late: NodeJS.Timeout
}

/**
 * Keeps a tally of some keys: reads them once, page by page, and watches them from there. Reading a million keys with values of
 * 100 bytes takes about 8 seconds of CPU time (AMD EPYC).
 */
export class Follower {
  readonly tally: Tally
  readonly #edge: FollowerEdge
  #ranges: readonly KeyRange[] = []
  #following: AbortController | null = null
  #askProgress = (): void => undefined
  #waiting: readonly Waiting[] = []

  /** `edge`: one that may read all keys. */
  constructor(edge: FollowerEdge, tally: Tally) {
    this.#edge = edge
    this.tally = tally
  }

  /** In key order, and not overlapping. */
  get ranges(): readonly KeyRange[] {
    return this.#ranges
  }

  follow(ranges: readonly KeyRange[]): void {
    const isSame = (range: KeyRange, at: number): boolean => isSameRange(range, this.#ranges[at]!)
    if (ranges.length === this.#ranges.length && ranges.every(isSame)) return
    this.close()
    this.#ranges = ranges
    if (ranges.length === 0) return
    this.#following = new AbortController()
    void this.#run(ranges, this.#following.signal)
  }

  close(): void {
    this.#following?.abort()
    this.#following = null
    this.#ranges = []
    this.#forget()
  }

  /** Resolves when all changes up to the revision are counted, or cannot be for now. */
  reached(revision: Revision): Promise<void> {
    if (this.tally.used === null || this.tally.seen >= revision) return Promise.resolve()
    return new Promise(resolve => {
      const late = setTimeout(() => this.#release(each => each === waiting), CAUGHT_UP_MS)
      const waiting: Waiting = { revision, resolve, late }
      this.#waiting = [...this.#waiting, waiting]
      this.#askProgress()
    })
  }

  async #run(ranges: readonly KeyRange[], signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const reason = await this.#count(ranges, signal).catch((error: unknown) => String(error))
      if (signal.aborted) return
      this.#forget()
      this.#edge.logger.debug({ reason }, 'recounting the keys of a quota')
      await delay(AGAIN_MS, undefined, { signal, ref: false }).catch(() => undefined)
    }
  }

  /** Runs until the keys have to be counted again, and returns the reason. */
  async #count(ranges: readonly KeyRange[], signal: AbortSignal): Promise<string> {
    const revision = await this.#readAll(ranges, signal)
    if (!revision.ok) return revision.error.code
    const { code } = await this.#watch(ranges, revision.value + 1, signal)
    return code
  }

  async #readAll(ranges: readonly KeyRange[], signal: AbortSignal): Promise<Result<Revision>> {
    let used = NOTHING
    let revision = 0
    for (const range of ranges)
      for await (const page of pagesOf(this.#edge, range, { serializable: true, revision }, signal)) {
        if (!page.ok) return page
        revision = page.value.revision
        for (const kv of page.value.kvs) used = plus(used, entryOf(kv))
      }
    if (signal.aborted) return refuse('canceled')
    this.tally.count(used, revision)
    return ok(revision)
  }

  /** One watch for all of them, since a user may have a thousand: what lies between them is passed over. */
  #watch(ranges: readonly KeyRange[], from: Revision, signal: AbortSignal): Promise<KvError> {
    const range = { start: ranges[0]!.start, end: ranges.at(-1)!.end }
    return new Promise(resolve => {
      const end = (error: KvError): void => {
        signal.removeEventListener('abort', canceled)
        this.#askProgress = () => undefined
        stream.close()
        resolve(error)
      }
      const canceled = (): void => end(refuse('canceled').error)
      const stream = this.#edge.node.openWatch(response => {
        stream.consumed(watchResponseBytes(response))
        const problem = signal.aborted ? null : this.#take(ranges, response)
        if (problem !== null) end(problem)
      })
      signal.addEventListener('abort', canceled)
      stream.send({ kind: 'create', create: { ...CREATE, range, startRevision: from } })
      this.#askProgress = () => stream.send({ kind: 'progress' })
      if (this.#waiting.length > 0) this.#askProgress()
    })
  }

  /** Why the watch can no longer be used; null if it still can. */
  #take(ranges: readonly KeyRange[], response: WatchResponse): KvError | null {
    switch (response.kind) {
      case 'refused':
        return refuse(response.code).error
      case 'canceled':
        return refuse('compacted').error
      case 'events': {
        const { events } = response
        const isKnown = events.every(event => !holds(ranges, event.kv.key) || this.tally.change(event))
        if (!isKnown) return refuse('compacted').error
        this.#see(events.at(-1)?.kv.mod ?? 0)
        return null
      }
      case 'progress':
        this.#see(response.header.revision)
        // Asked before some of them came, or of a shard that is elsewhere.
        if (this.#waiting.length > 0) setTimeout(() => this.#askProgress(), ASK_MS).unref()
        return null
      default:
        return null
    }
  }

  #see(revision: Revision): void {
    this.tally.see(revision)
    this.#release(each => each.revision <= revision)
  }

  /** Writes that are waiting continue without the count. */
  #forget(): void {
    this.tally.forget()
    this.#release(() => true)
  }

  #release(isDone: (waiting: Waiting) => boolean): void {
    if (this.#waiting.length === 0) return
    const done = this.#waiting.filter(isDone)
    this.#waiting = this.#waiting.filter(each => !isDone(each))
    for (const { resolve, late } of done) {
      clearTimeout(late)
      resolve()
    }
  }
}

/** A delete of a million keys does not send them all here: the keys that are left are counted again instead. */
const CREATE = {
  revisionBytesMax: LIMITS.longCommandBytes,
  progressNotify: false,
  noPut: false,
  noDelete: false,
  prevKv: true,
  watchId: 0,
  fragment: false,
}
