/** First in, first out; taking one costs the same however many there are. */
export class Queue<Item> {
  #items: (Item | null)[] = []
  #first = 0

  get length(): number {
    return this.#items.length - this.#first
  }

  push(item: Item): void {
    this.#items.push(item)
  }

  /** Null: there is none. */
  get first(): Item | null {
    return this.#items[this.#first] ?? null
  }

  shift(): Item | null {
    const item = this.first
    if (item === null) return null
    this.#items[this.#first++] = null
    if (this.#first === this.#items.length) this.clear()
    else if (this.#first >= EMPTY_MAX && this.#first * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#first)
      this.#first = 0
    }
    return item
  }

  clear(): void {
    this.#items = []
    this.#first = 0
  }
}

/** Empty places at the front that are not worth moving the others. */
const EMPTY_MAX = 1024
