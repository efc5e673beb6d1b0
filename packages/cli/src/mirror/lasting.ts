import type { Init, pb } from '@kvorum/protocol'
import { KvorumError } from '@kvorum/client'
import type { WatchControl } from '../connection.js'
import { isPeriodicProgress } from '../streams.js'
import { Lag, type Sighting } from './lag.js'
import {
  byRevision,
  opOf,
  reasonOf,
  sizeOf,
  TXN_BYTES_MAX,
  writeFitting,
  type MirrorPlan,
  type Told,
} from './mirror.js'
import type { Position } from './position.js'
import { hasOrderedProgress } from './progress.js'
import { differences, isCopied, type Side } from './reconcile.js'
import { isPassing } from '../passing.js'

type Op = Init<pb.RequestOp>

export interface LastingPlan extends MirrorPlan {
  /** The destination's keys in the range may be replaced when the mirror begins. */
  readonly replaces: boolean
  /** How often everything is compared; 0: never. */
  readonly compareMs: number
}

export interface LastingTold extends Told {
  /** Everything that the source had at that time is there. */
  upToDate(sighting: Sighting): void
  /** Everything was compared, and so many keys had to be corrected. */
  compared(corrected: number): void
  readonly now: () => number
}

/** The position of a mirror that has not copied everything yet. */
const BEGUN = 0
/** How often the source is asked how far it is. */
const ASK_MS = 5_000
/** A position that only moves because other keys change is not worth more writes than this. */
const SAVE_MS = 60_000
/** A restore adds a billion to the revision of its backup, which is older than the position; so half of that tells. */
const RESTORE_JUMP = 500_000_000

/**
 * A mirror that goes on where it was after a restart of anything. Where the source's history has been compacted, it compares
 * everything instead, and corrects what differs.
 */
export class LastingMirror {
  readonly #source: Side
  readonly #destination: Side
  readonly #plan: LastingPlan
  readonly #position: Position
  readonly #told: LastingTold
  readonly #lag = new Lag()
  #compareAt: number
  #savedAt: number

  constructor(source: Side, destination: Side, plan: LastingPlan, position: Position, told: LastingTold) {
    this.#source = source
    this.#destination = destination
    this.#plan = plan
    this.#position = position
    this.#told = told
    this.#savedAt = told.now()
    this.#compareAt = this.#savedAt + plan.compareMs
  }

  /** Rejects when it cannot go on. */
  async run(): Promise<never> {
    await this.#position.read()
    if (this.#position.revision === null) {
      await this.#checkEmpty()
      // From now on what is there is the mirror's own, also if it ends before everything is copied.
      await this.#write([], BEGUN)
    }
    if (this.#position.revision === BEGUN) await this.#correctAll()
    for (;;) {
      const revision = this.#position.revision!
      if (await this.#sourceHas(revision)) await this.#follow(revision + 1)
      this.#told.compared(await this.#correctAll())
    }
  }

  async #checkEmpty(): Promise<void> {
    if (this.#plan.replaces) return
    const { connection, range } = this.#destination
    const { count } = await connection.call('etcdserverpb.KV/Range', { ...range, count_only: true })
    if (count > 0)
      throw new Error(
        `the destination already has ${count} ${count === 1 ? 'key' : 'keys'} there; give --replace if the mirror may overwrite and delete them`,
      )
  }

  /** To start over from. Rejects if that would replace the destination's keys with those of another history. */
  async #newest(): Promise<number> {
    const { connection, range } = this.#source
    const { header } = await connection.call('etcdserverpb.KV/Range', { ...range, count_only: true })
    const copied = this.#position.revision!
    // A cluster that is restored with the same flags has the same id.
    if (copied !== BEGUN && header!.revision - copied >= RESTORE_JUMP)
      throw otherSource(
        `the mirror has copied up to revision ${copied}, and the source has jumped to ${header!.revision}: it was probably restored`,
      )
    this.#checkCluster(header)
    return header!.revision
  }

  /** Also while it runs: a lost connection is made again, to whatever has the address by then. */
  #checkCluster(header: pb.ResponseHeader | null): void {
    if (!header?.cluster_id) return
    const found = header.cluster_id.toString(16)
    const known = (this.#position.cluster ??= found)
    if (found !== known)
      throw otherSource(`the mirror has copied cluster ${known}, but the source is cluster ${found}`)
  }

  /** A watch is not enough to tell: older etcds accept one at the revision of a compaction, and leave out its deletions. */
  async #sourceHas(revision: number): Promise<boolean> {
    const { connection, range } = this.#source
    try {
      const { header } = await connection.call('etcdserverpb.KV/Range', {
        key: range.key,
        revision,
        count_only: true,
      })
      this.#checkCluster(header)
      return true
    } catch (error) {
      const code = error instanceof KvorumError ? error.code : null
      if (code === 'ERR_KV_COMPACTED') return false
      throw code === 'ERR_KV_FUTURE_REVISION' ? sourceIsBehind(revision) : error
    }
  }

  /** Until the history from there on is gone. */
  async #follow(from: number): Promise<void> {
    const control: WatchControl = { askProgress: null }
    let timer: NodeJS.Timeout | undefined
    const restored = new Promise<never>((_, reject) => {
      timer = setInterval(() => void this.#look(control).catch(reject), ASK_MS)
    })
    try {
      await Promise.race([this.#copyChanges(from, control), restored])
    } finally {
      clearInterval(timer)
    }
  }

  async #copyChanges(from: number, control: WatchControl): Promise<void> {
    const { connection, range } = this.#source
    const isOrdered = await hasOrderedProgress(connection)
    const request = { ...range, start_revision: from, progress_notify: true }
    for await (const response of connection.watch(request, control)) {
      this.#checkCluster(response.header)
      if (response.canceled && response.compact_revision > 0) return
      if (response.canceled) throw new Error(reasonOf(response))
      for (const events of byRevision(response.events)) {
        const copied = events.filter(({ kv }) => isCopied(this.#plan.target(kv!.key)))
        await this.#write(
          copied.map(event => opOf(event, this.#plan)),
          events[0]!.kv!.mod_revision,
        )
        this.#reached(events[0]!.kv!.mod_revision)
      }
      if (response.events.length === 0) {
        const isProof = isOrdered || isPeriodicProgress(response)
        await this.#passed(isProof ? (response.header?.revision ?? 0) : this.#position.revision!)
      }
      await this.#compare()
    }
    throw new Error('the source has ended the watch')
  }

  /** Rejects only if the source is behind the position, where a watch would silently wait. While it does not answer, the lag grows. */
  async #look(control: WatchControl): Promise<void> {
    const { connection, range } = this.#source
    const [at, copied] = [this.#told.now(), this.#position.revision!]
    try {
      const { header } = await connection.call('etcdserverpb.KV/Range', { key: range.key, count_only: true })
      if (header!.revision < copied) await this.#sourceHas(copied)
      this.#lag.saw({ revision: header!.revision, at })
      control.askProgress?.()
    } catch (error) {
      // The watch tells if the source is gone for good.
      if (error instanceof OtherSourceError) throw error
    }
  }

  #reached(revision: number): void {
    const sighting = this.#lag.reached(revision)
    if (sighting !== null) this.#told.upToDate(sighting)
  }

  /** Nothing else has changed up to there. */
  async #passed(revision: number): Promise<void> {
    if (revision < this.#position.revision!) return
    this.#reached(revision)
    const now = this.#told.now()
    if (revision === this.#position.revision || now - this.#savedAt < SAVE_MS) return
    await this.#write([], revision)
  }

  async #compare(): Promise<void> {
    const { compareMs } = this.#plan
    if (compareMs === 0 || this.#told.now() < this.#compareAt) return
    // It stays due until the position has moved past the compaction.
    if (!(await this.#sourceHas(this.#position.revision!))) return
    const { corrected, isWhole } = await this.#correct(this.#position.revision!)
    // Where its revision was compacted, the next comparison sees to the rest.
    if (isWhole || corrected > 0) this.#told.compared(corrected)
    this.#compareAt = this.#told.now() + compareMs
  }

  /** As the source is now. Where that is compacted before the end, it begins again, with less to do. */
  async #correctAll(): Promise<number> {
    for (let corrected = 0; ;) {
      const pass = await this.#correct(await this.#newest())
      corrected += pass.corrected
      if (pass.isWhole) return corrected
    }
  }

  /** Makes the destination what the source was at this revision, unless that is compacted before the end. */
  async #correct(revision: number): Promise<{ readonly corrected: number; readonly isWhole: boolean }> {
    const { target, opsMax } = this.#plan
    let corrected = 0
    let part: Op[] = []
    let bytes = 0
    try {
      for await (const op of differences(this.#source, this.#destination, target, revision)) {
        part.push(op)
        bytes += sizeOf(op)
        if (part.length < opsMax - 1 && bytes < TXN_BYTES_MAX) continue
        await this.#write(part, null)
        corrected += part.length
        part = []
        bytes = 0
      }
    } catch (error) {
      if (!(error instanceof KvorumError) || error.code !== 'ERR_KV_COMPACTED') throw error
      return { corrected, isWhole: false }
    }
    await this.#write(part, revision)
    return { corrected: corrected + part.length, isWhole: true }
  }

  /** In one transaction, or in several where they are too many; `revision` is reached with the last one. */
  async #write(ops: readonly Op[], revision: number | null): Promise<void> {
    const parts = partsOf(ops, this.#plan.opsMax - 1)
    for (const [i, part] of parts.entries()) {
      await this.#writeFitting(part, i === parts.length - 1 ? revision : null)
      if (part.length > 0) this.#told.copied(part.length, null)
    }
    this.#savedAt = this.#told.now()
  }

  /** The position is the last item, and goes alone if it does not fit beside a large value. */
  #writeFitting(ops: readonly Op[], revision: number | null): Promise<void> {
    const write = (items: readonly (Op | null)[]): Promise<void> =>
      this.#untilWritten(
        items.filter(item => item !== null),
        items.includes(null) ? revision : null,
      )
    return writeFitting(revision === null ? ops : [...ops, null], write)
  }

  async #untilWritten(part: readonly Op[], revision: number | null): Promise<void> {
    for (let failures = 1; ; failures++) {
      try {
        return await this.#position.write(part, revision)
      } catch (error) {
        if (!isPassing(error)) throw error
        await this.#told.again(error.message, failures)
      }
    }
  }
}

class OtherSourceError extends Error {}

/** The destination may be the only one that still has the newer keys, so the user decides. */
const otherSource = (reason: string): Error =>
  new OtherSourceError(`${reason}. To overwrite the destination with it, use a new --name and --replace.`)

const sourceIsBehind = (revision: number): Error =>
  otherSource(
    `the mirror has copied up to revision ${revision}, which the source has not reached: it was restored, or is another cluster`,
  )

/** At least one, which may be empty. */
function partsOf(ops: readonly Op[], opsMax: number): Op[][] {
  const parts: Op[][] = [[]]
  let bytes = 0
  for (const op of ops) {
    const last = parts.at(-1)!
    if (last.length > 0 && (last.length >= opsMax || bytes + sizeOf(op) > TXN_BYTES_MAX)) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)!.push(op)
    bytes += sizeOf(op)
  }
  return parts
}
