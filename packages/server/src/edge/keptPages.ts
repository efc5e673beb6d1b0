import type { PageKeeper, PageRoom } from './pageRoom.js'

/** Encoded, to be sent one behind the other. */
export type Pieces = readonly Uint8Array[]

/** Makes a page once more; in as many parts as it likes, which together are the same bytes. */
export type Again = () => AsyncIterable<Pieces> | Iterable<Pieces>

interface Page {
  readonly length: number
  readonly again: Again
  /** Null: there was no room, it had to make some, or they have been taken. */
  pieces: Pieces | null
}

export const lengthOf = (pieces: Pieces): number => pieces.reduce((sum, { length }) => sum + length, 0)

/** The pages of one answer, in order, each with its bytes as far as there is room for them. Whoever has one closes it. */
export class KeptPages implements PageKeeper {
  readonly #room: PageRoom
  readonly #pages: Page[] = []
  #idleSince: number | null = null
  /** Of all pages, kept or not. */
  length = 0

  constructor(room: PageRoom) {
    this.#room = room
  }

  get idleSince(): number | null {
    return this.#idleSince
  }

  add(pieces: Pieces, again: Again): void {
    const length = lengthOf(pieces)
    this.#push({ length, again, pieces: this.#room.keep(this, length) ? pieces : null })
  }

  /** One that is cheap to make again. */
  addMeasured(length: number, again: Again): void {
    this.#push({ length, again, pieces: null })
  }

  #push(page: Page): void {
    this.#pages.push(page)
    this.length += page.length
  }

  /** All pages are there. The client may take nothing at all, not even what is sent in front of them. */
  awaitClient(): void {
    this.#idleSince = this.#room.now()
  }

  /** Each once. The client is waited for until the next one is asked for. */
  *take(): Generator<AsyncIterable<Pieces> | Iterable<Pieces>, void, undefined> {
    for (const page of this.#pages) {
      const { pieces } = page
      this.#forget(page)
      this.awaitClient()
      yield pieces === null ? page.again() : [pieces]
    }
    this.#idleSince = null
  }

  drop(): void {
    for (const page of this.#pages) this.#forget(page)
  }

  close(): void {
    this.drop()
    this.#room.leave(this)
  }

  #forget(page: Page): void {
    if (page.pieces === null) return
    this.#room.giveBack(page.length)
    page.pieces = null
  }
}
