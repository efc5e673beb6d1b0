/** 1 MiB. With a full buffer of rows of 300 bytes, fewer than one in a thousand other keys seem to be in it. */
const WORD_BITS = 18
/** LevelDB has two buffers at most, but it is noticed late that one has become a table. */
const FILTERS_MAX = 4

interface Filter {
  /** Its keys are in this log of LevelDB, or in earlier ones. */
  readonly log: number
  readonly words: Int32Array
}

/** Which keys may have a newer version than the tables have, by their hashes: a Bloom filter for each write buffer. */
export class BufferedKeys {
  #newest: Filter = newFilter(0)
  /** Oldest first. */
  #older: Filter[] = []
  #batch: number[] = []

  /** A key of the next batch, before LevelDB has it. */
  add(hash: number): void {
    this.#batch.push(hash)
    this.#set(hash)
  }

  /** That batch is in the log with this number. */
  written(log: number): void {
    if (log !== this.#newest.log) {
      this.#older.push(this.#newest)
      this.#newest = newFilter(log)
      for (const hash of this.#batch) this.#set(hash)
      if (this.#older.length === FILTERS_MAX) this.#joinOldest()
    }
    this.#batch = []
  }

  /** The tables have all of the logs before this one. The newest filter stays: a batch under way may be in a later log. */
  forgetBefore(oldestLog: number): void {
    while (this.#older.length > 0 && this.#older[0]!.log < oldestLog) this.#older.shift()
  }

  mayHave(hash: number): boolean {
    const [word, bits] = [wordOf(hash), bitsOf(hash)]
    for (const { words } of this.#older) if ((words[word]! & bits) === bits) return true
    return (this.#newest.words[word]! & bits) === bits
  }

  #set(hash: number): void {
    this.#newest.words[wordOf(hash)]! |= bitsOf(hash)
  }

  #joinOldest(): void {
    const { words } = this.#older.shift()!
    const next = this.#older[0]!.words
    for (let at = 0; at < words.length; at++) next[at]! |= words[at]!
  }
}

const newFilter = (log: number): Filter => ({ log, words: new Int32Array(1 << WORD_BITS) })

const wordOf = (hash: number): number => Math.imul(hash, 0x9e37_79b1) >>> (32 - WORD_BITS)

/** Four bits of one word, so that a key touches one line of the processor's cache. */
const bitsOf = (hash: number): number =>
  (1 << hash) | (1 << (hash >>> 5)) | (1 << (hash >>> 10)) | (1 << (hash >>> 15))
