import { BackupError } from '../place.js'
import type { ReadableFile } from '../readableFile.js'
import { withLost } from './erasure.js'
import {
  checksumOf,
  CRC_BYTES,
  decodeEnd,
  END_BYTES,
  stripeBytes,
  stripeOf,
  stripesIn,
  type ShareEnd,
} from './shareFormat.js'

/** One share of a file, where it was found. */
export interface Share {
  readonly directory: string
  readonly path: string
  readonly file: ReadableFile
  readonly end: ShareEnd
}

/** Null: what is there is no whole share. */
export async function openShare(directory: string, name: string, file: ReadableFile): Promise<Share | null> {
  const path = `${directory}/${name}`
  const end = decodeEnd(
    await file.read(Math.max(0, file.size - END_BYTES), END_BYTES).catch(() => Buffer.alloc(0)),
  )
  if (end === 'newer') throw new BackupError(`${path} was written by a newer version of kvorum.`)
  return end === null ? null : { directory, path, file, end }
}

/** Reads a file from its shares, and makes anew what is lost or damaged of them. */
export class SpreadFile implements ReadableFile {
  readonly size: number
  readonly end: ShareEnd
  /** At the place of its number; null: there is none. */
  readonly shares: readonly (Share | null)[]
  readonly #name: string
  #last: { readonly stripe: number; readonly bytes: Buffer } | null = null

  /** Shares of an earlier file of this name do not count. */
  constructor(name: string, found: readonly Share[]) {
    const newest = mostOf(found)
    if (newest === null) throw new BackupError(`${name} has no share that can be read.`)
    this.#name = name
    this.end = newest
    this.size = newest.fileBytes
    this.shares = Array.from(
      { length: newest.data + newest.parity },
      (_, index) => found.find(({ end }) => end.mark === newest.mark && end.index === index) ?? null,
    )
  }

  async read(offset: number, length: number): Promise<Buffer> {
    const parts: Buffer[] = []
    const end = Math.min(offset + length, this.size)
    const whole = stripeBytes(this.end)
    for (let at = offset; at < end;) {
      const stripe = Math.floor(at / whole)
      const from = at - stripe * whole
      const part = (await this.#stripe(stripe)).subarray(from, from + end - at)
      parts.push(part)
      at += part.length
    }
    return Buffer.concat(parts)
  }

  get stripes(): number {
    return stripesIn(this.end, this.size)
  }

  /** The blocks of a stripe by the numbers of their shares; null where one is lost or damaged. */
  blocksOf(stripe: number): Promise<(Buffer | null)[]> {
    return Promise.all(this.shares.map(async share => (share === null ? null : this.#block(share, stripe))))
  }

  /** All of them, the lost ones made anew. */
  whole(blocks: readonly (Buffer | null)[]): readonly Uint8Array[] {
    const all = withLost(this.end, blocks)
    if (all !== null) return all
    const left = blocks.filter(block => block !== null).length
    throw new BackupError(
      `${this.#name} cannot be restored: ${this.end.data} intact shares are needed, but only ${left} can be read.`,
    )
  }

  async close(): Promise<void> {
    await Promise.all(this.shares.map(async share => share?.file.close()))
  }

  async #stripe(stripe: number): Promise<Buffer> {
    if (this.#last?.stripe === stripe) return this.#last.bytes
    const { data } = this.end
    const direct = await Promise.all(
      this.shares.slice(0, data).map(async share => (share === null ? null : this.#block(share, stripe))),
    )
    const blocks = direct.includes(null) ? this.whole(await this.blocksOf(stripe)) : direct
    const length = Math.min(stripeBytes(this.end), this.size - stripe * stripeBytes(this.end))
    const bytes = Buffer.concat(blocks.slice(0, data) as Uint8Array[]).subarray(0, length)
    this.#last = { stripe, bytes }
    return bytes
  }

  async #block({ file, end: { index } }: Share, stripe: number): Promise<Buffer | null> {
    const { at, blockBytes } = stripeOf(this.end, this.size, stripe)
    const read = await file.read(at, CRC_BYTES + blockBytes).catch(() => Buffer.alloc(0))
    const block = read.subarray(CRC_BYTES)
    const isWhole = block.length === blockBytes && read.readUInt32BE() === checksumOf(block, stripe, index)
    return isWhole ? block : null
  }
}

/** Of the file that most shares belong to. */
function mostOf(found: readonly Share[]): ShareEnd | null {
  const counts = new Map<bigint, number>()
  for (const { end } of found) counts.set(end.mark, (counts.get(end.mark) ?? 0) + 1)
  const [most] = found.toSorted((a, b) => counts.get(b.end.mark)! - counts.get(a.end.mark)!)
  return most?.end ?? null
}
