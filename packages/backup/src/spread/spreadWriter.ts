import { randomBytes } from 'node:crypto'
import { BackupError, errorFrom, type NewFile } from '../place.js'
import { parityOf, type Code } from './erasure.js'
import { blockBytesFor, checksumOf, CRC_BYTES, encodeEnd, stripeBytes } from './shareFormat.js'

/** Where one share goes. Null: it cannot be written, and is left out. */
type Target = NewFile | null

/** Writes a file as shares. As many may fail as the parity makes good; each is told once. */
export class SpreadWriter implements NewFile {
  readonly kept: number
  readonly #code: Code
  readonly #targets: Target[]
  readonly #told: (problem: string) => void
  readonly #failures: BackupError[] = []
  readonly #mark = randomBytes(8).readBigUInt64BE()
  #rest: Buffer = Buffer.alloc(0)
  #stripes: number
  #bytes: number

  /** `stripes`: how many the targets already have. */
  constructor(code: Code, targets: readonly Target[], told: (problem: string) => void, stripes: number) {
    this.#stripes = stripes
    this.kept = stripes * stripeBytes(code)
    this.#bytes = this.kept
    this.#code = code
    this.#targets = [...targets]
    this.#told = told
    this.#checkEnough()
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#bytes += bytes.length
    const all = Buffer.concat([this.#rest, bytes])
    const whole = stripeBytes(this.#code)
    let at = 0
    for (; all.length - at >= whole; at += whole) await this.#writeStripe(all.subarray(at, at + whole))
    this.#rest = all.subarray(at)
  }

  async finish(): Promise<void> {
    if (this.#rest.length > 0) await this.#writeStripe(this.#rest)
    await this.#each(async (target, index) => {
      await target.write(encodeEnd({ ...this.#code, index, fileBytes: this.#bytes, mark: this.#mark }))
      await target.finish()
    })
  }

  async leave(keep: boolean): Promise<void> {
    await Promise.all(this.#targets.map(async target => target?.leave(keep)))
  }

  async #writeStripe(bytes: Buffer): Promise<void> {
    const { data } = this.#code
    const blockBytes = blockBytesFor(this.#code, bytes.length)
    const padded = Buffer.concat([bytes], blockBytes * data)
    const blocks = Array.from({ length: data }, (_, at) =>
      padded.subarray(at * blockBytes, (at + 1) * blockBytes),
    )
    const all = [...blocks, ...parityOf(this.#code, blocks)]
    const stripe = this.#stripes++
    await this.#each((target, index) => target.write(sealed(all[index]!, stripe, index)))
  }

  async #each(work: (target: NewFile, index: number) => Promise<void>): Promise<void> {
    await Promise.all(
      this.#targets.map(async (target, index) =>
        target === null ? undefined : work(target, index).catch((error: unknown) => this.#lose(index, error)),
      ),
    )
    this.#checkEnough()
  }

  async #lose(index: number, error: unknown): Promise<void> {
    if (!(error instanceof BackupError)) throw error
    this.#told(error.message)
    this.#failures.push(error)
    await this.#targets[index]?.leave(false)
    this.#targets[index] = null
  }

  #checkEnough(): void {
    const left = this.#targets.filter(target => target !== null).length
    const { data, parity } = this.#code
    if (left < data)
      throw errorFrom(
        this.#failures,
        `Only ${left} of ${data + parity} shares can be written, and ${data} are needed to restore the backup.`,
      )
  }
}

export function sealed(block: Uint8Array, stripe: number, index: number): Buffer {
  const checksum = Buffer.alloc(CRC_BYTES)
  checksum.writeUInt32BE(checksumOf(block, stripe, index))
  return Buffer.concat([checksum, block])
}
