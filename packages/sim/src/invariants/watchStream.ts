import type { Revision, WatchResponse } from '@kvorum/model'
import { check } from './violation.js'
import type { WatchValidator } from './watches.js'

interface Watch {
  readonly validator: WatchValidator
  /** The member had not reached its start revision, and so may ignore progress requests. */
  startsAhead: boolean
}

/**
 * I66: one stream with several watches. Creations are answered in order, and nothing follows a cancellation. A progress
 * response covers all watches, and sets none of them back: etcd's Go client resumes from it, whatever it has seen before.
 * Neither a creation nor a progress response is older than what the member had told its clients: `atLeast`.
 */
export class StreamValidator {
  readonly #name: string
  readonly #creating: { readonly validator: WatchValidator; readonly atLeast: Revision }[] = []
  readonly #watches = new Map<number, Watch>()
  /** The progress request that has no response yet. */
  #asked: { readonly atLeast: Revision; mayBeIgnored: boolean } | null = null
  /** The revision of the last progress response. */
  progress: Revision = 0

  constructor(name: string) {
    this.#name = name
  }

  get ids(): number[] {
    return [...this.#watches.keys()]
  }

  /** The watches that have not ended. */
  get open(): WatchValidator[] {
    return [...this.#watches.values(), ...this.#creating].map(({ validator }) => validator)
  }

  get isCreating(): boolean {
    return this.#creating.length > 0
  }

  get progressRequest(): 'none' | 'owed' | 'mayBeIgnored' {
    if (this.#asked === null) return 'none'
    return this.#asked.mayBeIgnored ? 'mayBeIgnored' : 'owed'
  }

  create(validator: WatchValidator, atLeast: Revision): void {
    this.#creating.push({ validator, atLeast })
  }

  askProgress(atLeast: Revision): void {
    this.#asked = {
      atLeast,
      mayBeIgnored: [...this.#watches.values()].some(({ startsAhead }) => startsAhead),
    }
  }

  observe(response: WatchResponse): void {
    if (response.kind === 'created' || response.kind === 'refused') this.#answered(response)
    else if (response.watchId === -1) this.#progressed(response.header.revision)
    else this.#delivered(response)
  }

  #answered(response: WatchResponse): void {
    const { kind, watchId, header } = response
    const { validator, atLeast = 0 } = this.#creating.shift() ?? {}
    check(validator !== undefined && !this.#watches.has(watchId), 'I66', () => ({
      stream: this.#name,
      kind,
      watchId,
    }))
    if (validator === undefined || kind === 'refused') return
    check(header.revision >= atLeast, 'I66', () => ({
      stream: this.#name,
      created: header.revision,
      atLeast,
    }))
    validator.observe(response)
    const startsAhead = validator.resumeFrom > header.revision + 1
    this.#watches.set(watchId, { validator, startsAhead })
    if (startsAhead && this.#asked !== null) this.#asked.mayBeIgnored = true
  }

  #delivered(response: WatchResponse): void {
    const { kind, watchId } = response
    const watch = this.#watches.get(watchId)
    check(watch !== undefined, 'I66', () => ({ stream: this.#name, kind, unknownWatch: watchId }))
    if (watch === undefined) return
    if (kind === 'progress') this.#checkNotBehind(watch, response.header.revision)
    // From a node, `fragment` only says that the edge may split the events.
    watch.validator.observe(response.kind === 'events' ? { ...response, fragment: false } : response)
    watch.startsAhead = false
    if (kind === 'canceled') this.#watches.delete(watchId)
  }

  #progressed(progress: Revision): void {
    for (const watch of this.#watches.values()) {
      this.#checkNotBehind(watch, progress)
      watch.validator.observeStreamProgress(progress)
      watch.startsAhead = false
    }
    const atLeast = this.#asked?.atLeast ?? null
    check(atLeast !== null && progress >= atLeast, 'I66', () => ({ stream: this.#name, progress, atLeast }))
    this.#asked = null
    this.progress = progress
  }

  #checkNotBehind({ validator: { resumeFrom } }: Watch, progress: Revision): void {
    check(progress + 1 >= resumeFrom, 'I66', () => ({ stream: this.#name, progress, resumeFrom }))
  }
}
