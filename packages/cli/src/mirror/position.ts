import { randomBytes } from 'node:crypto'
import { fromUtf8, utf8 } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { RequestedRange } from '../keyRange.js'

type Op = Init<pb.RequestOp>

/** Below it lie the positions of mirrors, in their destinations. */
export const POSITIONS = 'kvorum/mirrors/'

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

interface Written {
  readonly revision: number
  readonly writer: string
  /** Older releases did not write it. */
  readonly ranges?: string
  /** Nor this. */
  readonly cluster?: string | undefined
}

/**
 * How far a mirror is, as its destination has it: written together with what was copied, so that nothing is left out or repeated
 * after a restart. Whoever else writes it stops this mirror.
 */
export class Position {
  /** Of the source: everything up to here is in the destination; null: the mirror is new. */
  revision: number | null = null
  /** The id of the source, in hexadecimal; undefined: not known yet. It is stored with the next revision. */
  cluster: string | undefined
  readonly #destination: Connection
  readonly #key: Uint8Array
  readonly #name: string
  readonly #ranges: string
  readonly #writer = randomBytes(8).toString('hex')
  #modRevision = 0

  /** `ranges`: what is copied, and where to. A position that was reached with other ranges does not count. */
  constructor(destination: Connection, name: string, ranges: readonly RequestedRange[]) {
    this.#ranges = ranges.map(({ key, range_end: end }) => `${hex(key)}-${hex(end)}`).join(' ')
    this.#destination = destination
    this.#name = name
    this.#key = utf8(`${POSITIONS}${name}`)
  }

  async read(): Promise<void> {
    const found = await this.#find()
    const { revision = null, ranges = this.#ranges, cluster } = found?.written ?? {}
    this.revision = ranges === this.#ranges ? revision : null
    this.cluster = this.revision === null ? undefined : cluster
    this.#modRevision = found?.modRevision ?? 0
  }

  /** One transaction, and how far the source is copied with it; null: as far as before. May be sent again. */
  async write(ops: readonly Op[], revision: number | null): Promise<void> {
    const written: Written = {
      revision: revision ?? 0,
      writer: this.#writer,
      ranges: this.#ranges,
      cluster: this.cluster,
    }
    const position = { key: this.#key, value: utf8(JSON.stringify(written)) }
    const { succeeded, header } = await this.#destination.call('etcdserverpb.KV/Txn', {
      compare: [{ key: this.#key, target: pb.CompareCompareTarget.MOD, mod_revision: this.#modRevision }],
      success: revision === null ? ops : [...ops, { request_put: position }],
    })
    if (!succeeded) this.#modRevision = await this.#writtenBefore(revision)
    else if (revision !== null) this.#modRevision = header?.revision ?? 0
    if (revision !== null) this.revision = revision
  }

  /** If the position is already what it was to be, the same transaction was carried out, and its answer got lost. */
  async #writtenBefore(revision: number | null): Promise<number> {
    const found = await this.#find()
    if (found !== null && found.written.writer === this.#writer && found.written.revision === revision)
      return found.modRevision
    throw new Error(`another mirror with the name ${this.#name} writes to the destination; stop one of them`)
  }

  async #find(): Promise<{ readonly written: Written; readonly modRevision: number } | null> {
    const { kvs } = await this.#destination.call('etcdserverpb.KV/Range', { key: this.#key })
    const [kv] = kvs
    if (kv === undefined) return null
    try {
      const written = JSON.parse(fromUtf8(kv.value)) as Written
      if (Number.isSafeInteger(written.revision)) return { written, modRevision: kv.mod_revision }
    } catch {
      // Of somebody else.
    }
    throw new Error(`the key ${POSITIONS}${this.#name} in the destination does not hold a mirror's position`)
  }
}
