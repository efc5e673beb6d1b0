import { isPoint, type KeyRange, type KvError, type Revision } from '@kvorum/model'
import type { Reading } from '../rpc/rangePages.js'
import { pagesOf } from '../services/readFolder.js'
import { entryOf, NOTHING, plus, type Amount } from './amount.js'

/** Measures keys as they are at one moment, which is not before the first is asked for. */
export class Present {
  readonly #edge: Reading
  readonly #enough: Amount
  readonly #signal: AbortSignal
  #revision: Revision = 0
  #error: KvError | null = null

  /** `edge`: one that may read all keys. `enough`: nobody needs to know how much more there is. */
  constructor(edge: Reading, enough: Amount, signal: AbortSignal) {
    this.#edge = edge
    this.#enough = enough
    this.#signal = signal
  }

  get revision(): Revision {
    return this.#revision
  }

  /** Why something could not be measured. */
  get error(): KvError | null {
    return this.#error
  }

  readonly measure = async (range: KeyRange): Promise<Amount> => {
    let found = NOTHING
    if (this.#error !== null) return found
    const at = { serializable: this.#revision > 0, revision: this.#revision }
    for await (const page of pagesOf(this.#edge, range, at, this.#signal)) {
      if (!page.ok) {
        this.#error = page.error
        return found
      }
      this.#revision = page.value.revision
      for (const kv of page.value.kvs) found = plus(found, entryOf(kv))
      if (isPoint(range) || this.#isEnough(found)) break
    }
    return found
  }

  #isEnough({ bytes, keys }: Amount): boolean {
    return bytes >= this.#enough.bytes && keys >= this.#enough.keys
  }
}
