import { LIMITS, type Result } from '@kvorum/model'

interface Kept<Page> {
  readonly page: Promise<Result<Page>>
  bytes: number
}

const KEPT_MS = 1_000

/** The later pages of large ranges during a burst. They are read at a fixed revision, so all who want one can have the same. */
export class SharedPages<Page extends { readonly length: number }> {
  /** Oldest first. */
  readonly #kept = new Map<string, Kept<Page>>()
  #bytes = 0
  #timer: NodeJS.Timeout | null = null

  /** `keeps`: others may soon want this page too. */
  async get(name: string, read: () => Promise<Result<Page>>, keeps: boolean): Promise<Result<Page>> {
    const known = this.#kept.get(name)
    if (known === undefined) return keeps ? this.#keep(name, { page: read(), bytes: 0 }) : read()
    this.#timer?.refresh()
    const page = await known.page
    // The reason may concern only the client that asked first.
    return page.ok ? page : read()
  }

  async #keep(name: string, kept: Kept<Page>): Promise<Result<Page>> {
    this.#kept.set(name, kept)
    this.#timer = this.#timer?.refresh() ?? setTimeout(() => this.#shrinkTo(-1), KEPT_MS).unref()
    const page = await kept.page
    if (this.#kept.get(name) !== kept) return page
    if (page.ok) kept.bytes = name.length + page.value.length
    else this.#kept.delete(name)
    this.#bytes += kept.bytes
    this.#shrinkTo(LIMITS.sharedPagesBytesMax)
    return page
  }

  #shrinkTo(bytesMax: number): void {
    for (const [name, { bytes }] of this.#kept) {
      if (this.#bytes <= bytesMax) return
      this.#kept.delete(name)
      this.#bytes -= bytes
    }
  }
}
