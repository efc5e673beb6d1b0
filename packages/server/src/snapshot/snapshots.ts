import { mkdir, rm } from 'node:fs/promises'
import {
  HeldStateLost,
  isError,
  LIMITS,
  ok,
  refuse,
  type HeldState,
  type KvNode,
  type NodeStatus,
  type Result,
  type Revision,
} from '@kvorum/model'
import { CorruptRecordError, type KvHash } from '@kvorum/machine'
import { isEncrypted } from '../encryption/passingCipher.js'
import type { Logger } from '../logging.js'
import { freeBytesOf } from '../node/roomNeeds.js'
import { buildSnapshot, CompactedError, type BuildPlan, type BuiltSnapshot } from './build.js'
import { hashHeld } from './heldHash.js'
import { removeWorkFolders, workFolder } from './workFolders.js'

/** A file takes about what the state store takes; this much has to be left for the node beside it. */
const SPARE_BYTES = 64 * 1024 * 1024

/** How often a state is read that goes away meanwhile. */
const TRIES = 3

/** `newest`: the revision that the cluster had reached. */
export type HeldHash = KvHash & { readonly newest: Revision }

/** A finished file; closing it frees its place and its room on the disk. */
export interface MadeSnapshot extends Omit<BuiltSnapshot, 'file'> {
  readonly bytes: number
  read(offset: number, length: number): Promise<Buffer>
  close(): Promise<void>
}

/** Makes snapshot files beside the data, a few at a time. */
export class Snapshots {
  readonly #node: KvNode
  readonly #dataDir: string | null
  readonly #logger: Logger
  readonly #freeBytes: (path: string) => Promise<number>
  #next = 1
  #open = 0

  /** `dataDir` null: the node is simulated. */
  constructor(node: KvNode, dataDir: string | null, logger: Logger, freeBytes = freeBytesOf) {
    this.#node = node
    this.#dataDir = dataDir
    this.#logger = logger
    this.#freeBytes = freeBytes
    if (dataDir !== null) removeWorkFolders(dataDir)
  }

  /** `since`: only what was changed after that revision; see BuildPlan. */
  async make(signal: AbortSignal, since: Revision = 0): Promise<Result<MadeSnapshot>> {
    if (this.#dataDir === null) return NO_DISK
    if (this.#open >= LIMITS.snapshotsMax) return refuse('tooManyRequests')
    this.#open++
    const made = await this.#tried(this.#dataDir, signal, since)
    if (!made.ok) {
      this.#open--
      return made
    }
    const { file, ...reach } = made.value
    let closed = false
    return ok({
      ...reach,
      bytes: file.bytes,
      read: (offset, length) => file.read(offset, length),
      close: async () => {
        if (closed) return
        closed = true
        this.#open--
        await file.close()
      },
    })
  }

  /**
   * The hash of all keys at `revision` (0: the newest), where some shards are elsewhere; and the newest revision then.
   * It takes a place of the files'.
   */
  async hash(revision: Revision, signal: AbortSignal): Promise<Result<HeldHash>> {
    if (this.#open >= LIMITS.snapshotsMax) return refuse('tooManyRequests')
    this.#open++
    try {
      return await this.#held(signal, async held => {
        const hashed = await hashHeld(held, revision, signal)
        return hashed.ok ? ok({ ...hashed.value, newest: held.revision ?? hashed.value.revision }) : hashed
      })
    } finally {
      this.#open--
    }
  }

  async #tried(dataDir: string, signal: AbortSignal, since: Revision): Promise<Result<BuiltSnapshot>> {
    const directory = workFolder(dataDir, this.#next++)
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      const made = await this.#build(directory, signal, { encrypted: isEncrypted(dataDir), since })
      await rm(directory, { recursive: true, force: true })
      return made
    } catch (error) {
      return this.#failure(error, signal)
    }
  }

  async #build(directory: string, signal: AbortSignal, plan: BuildPlan): Promise<Result<BuiltSnapshot>> {
    if ((await this.#freeBytes(directory)) < this.#node.status().diskBytes + SPARE_BYTES) return NO_ROOM
    return this.#held(signal, async held => {
      await rm(directory, { recursive: true, force: true })
      await mkdir(directory, { mode: 0o700 })
      return ok(await buildSnapshot(held, directory, signal, plan))
    })
  }

  /** Works with a held state. A shard that is elsewhere may go from under it: then with another one. */
  async #held<Value>(
    signal: AbortSignal,
    work: (held: HeldState) => Promise<Result<Value>>,
  ): Promise<Result<Value>> {
    for (let tries = 1; ; tries++) {
      const held = await this.#node.holdState()
      if (held === null) return whyNotHeld(this.#node.status())
      try {
        return await work(held)
      } catch (error) {
        if (!(error instanceof HeldStateLost) || tries >= TRIES) return this.#failure(error, signal)
        this.#logger.info({ reason: error.message }, 'reading the shards again for the snapshot')
      } finally {
        held.close()
      }
    }
  }

  #failure(error: unknown, signal: AbortSignal): ReturnType<typeof refuse> {
    if (signal.aborted) return refuse('canceled')
    if (error instanceof HeldStateLost) return refuse('shardUnread', { detail: error.message })
    if (error instanceof CompactedError)
      return refuse('compacted', { compactRevision: error.compactRevision })
    if ((error as NodeJS.ErrnoException).code === 'ENOSPC') return NO_ROOM
    this.#logger.error({ error: isError(error) ? error.stack : String(error) }, 'a snapshot failed')
    return error instanceof CorruptRecordError ? refuse('corrupt') : refuse('internal')
  }
}

/** An operator who is told that a replica is damaged may discard it, although it is the last one. */
function whyNotHeld({ groups, problems: [problem] }: NodeStatus): ReturnType<typeof refuse> {
  if (groups.some(({ quarantined }) => quarantined)) return refuse('quarantined')
  return problem === undefined ? refuse('timeout') : refuse('shardUnread', { detail: problem })
}

const NO_DISK = refuse('unimplemented', { detail: 'a simulated cluster cannot make snapshot files' })
const NO_ROOM = refuse('internal', { detail: 'there is not enough disk space for the snapshot' })
