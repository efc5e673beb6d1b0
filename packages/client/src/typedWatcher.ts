import { decoded, type Codec } from './codecs.js'
import type { Watcher } from './watch.js'

export interface TypedEvent<Value> {
  readonly kind: 'put' | 'delete'
  readonly name: string
  readonly revision: number
  /** Null for a delete. */
  readonly value: Value | null
}

/** A `Watcher` whose events have decoded values. A value that cannot be decoded ends it with ERR_KV_VALUE_INVALID. */
export class TypedWatcher<Value> implements AsyncIterable<TypedEvent<Value>> {
  /** Resolves once the watch has started, with a revision: every event after it will be delivered. */
  readonly started: Promise<number>
  readonly #watcher: Watcher
  readonly #codec: Codec<Value>

  /** @internal */
  constructor(watcher: Watcher, codec: Codec<Value>) {
    this.started = watcher.started
    this.#watcher = watcher
    this.#codec = codec
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<TypedEvent<Value>, void, undefined> {
    for await (const { kind, revision, entry } of this.#watcher) {
      const value = kind === 'put' ? decoded(this.#codec, entry.name, entry.value) : null
      yield { kind, revision, name: entry.name, value }
    }
  }

  close(): Promise<void> {
    return this.#watcher.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
