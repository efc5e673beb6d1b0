import {
  decodeShardCommand,
  refuse,
  type AuthState,
  type ClientRequest,
  type ClientResult,
  type KeyRange,
  type KvError,
  type KvNode,
  type Op,
  type QuotaUse,
  type RequestOptions,
  type Result,
} from '@kvorum/model'
import { rightsOf } from '@kvorum/placement'
import { nodeThrough } from '../auth/nodeThrough.js'
import type { Quota } from '../config/quotaFlags.js'
import { trusted } from '../services/trusted.js'
import { larger, NOTHING, UNITS, type Amount, type Unit } from './amount.js'
import { Follower, type FollowerEdge } from './follower.js'
import { growthOf, mostAdded } from './growth.js'
import { Present } from './present.js'
import { Tally } from './tally.js'

/** How often a member looks whether users may write other keys. */
const LOOK_MS = 250
const NEVER = new AbortController().signal

type Write = Extract<ClientRequest, { kind: 'write' }>

interface Kept {
  readonly quota: Quota
  readonly follower: Follower
  /** Writes that it has refused. */
  refused: number
}

/** A quota that a write concerns, and what the write adds to it at most. */
interface Concerned {
  readonly kept: Kept
  readonly added: Amount
}

/**
 * Refuses writes that would go past --quotas. What they count is followed by this member alone:
 *
 *     write --> may it add too much? --no---------------------------> node
 *                        \--yes--> read what it replaces, decide --/
 */
export class Quotas {
  readonly #edge: FollowerEdge
  readonly #kept: readonly Kept[]
  readonly #timer: NodeJS.Timeout
  #fence = -1

  constructor(edge: FollowerEdge, quotas: readonly Quota[]) {
    this.#edge = trusted(edge)
    this.#kept = quotas.map(quota => ({
      quota,
      follower: new Follower(this.#edge, new Tally()),
      refused: 0,
    }))
    for (const { quota, follower } of this.#kept) if (quota.keys !== null) follower.follow([quota.keys])
    this.#timer = setInterval(() => this.#look(), LOOK_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
    for (const { follower } of this.#kept) follower.close()
  }

  /** Those that are in force, and counted. */
  uses(): readonly QuotaUse[] {
    return this.#kept.flatMap(({ quota: { name, most }, follower }) => {
      const { used } = follower.tally
      const limited = UNITS.filter(unit => most[unit] < Infinity)
      return used === null
        ? []
        : limited.map(unit => ({ quota: name, unit, limit: most[unit], used: used[unit] }))
    })
  }

  /** Writes that were refused, by the quota's name. */
  refusals(): readonly (readonly [quota: string, count: number])[] {
    return this.#kept.map(({ quota, refused }) => [quota.name, refused])
  }

  /** The node for a call of this user; null: authentication is off. */
  over(node: KvNode, user: string | null): KvNode {
    const request = (asked: ClientRequest, options?: RequestOptions): Promise<ClientResult> =>
      asked.kind === 'write' ? this.#write(node, user, asked, options) : node.request(asked, options)
    return nodeThrough(node, { request, openWatch: receive => node.openWatch(receive) })
  }

  #look(): void {
    const auth = this.#edge.node.auth()
    if (auth === null || auth.fence === this.#fence) return
    this.#fence = auth.fence
    for (const { quota, follower } of this.#kept)
      if (quota.user !== null) follower.follow(writableBy(auth, quota.user))
  }

  async #write(
    node: KvNode,
    user: string | null,
    asked: Write,
    options: RequestOptions = {},
  ): Promise<ClientResult> {
    const command = decodeShardCommand(asked.command)
    const concerned = command.kind === 'write' ? this.#concernedBy(command.op, user) : []
    if (command.kind !== 'write' || concerned.length === 0) return node.request(asked, options)
    const admitted = await this.#admit(command.op, concerned, options.signal ?? NEVER)
    if (!admitted.ok) return admitted
    const result = await node.request(asked, options)
    const revision = result.ok ? result.value.header.revision : null
    for (const { kept, added } of admitted.value) kept.follower.tally.end(added, revision)
    return result
  }

  #concernedBy(op: Op, user: string | null): readonly Concerned[] {
    return this.#kept
      .filter(({ quota }) => quota.user === null || quota.user === user)
      .map(kept => ({ kept, added: mostAdded(op, kept.follower.ranges) }))
      .filter(({ added }) => UNITS.some(unit => added[unit] > 0))
  }

  /** Counts the write as under way, or says which quota it would exceed. */
  async #admit(
    op: Op,
    concerned: readonly Concerned[],
    signal: AbortSignal,
  ): Promise<Result<readonly Concerned[]>> {
    if (concerned.every(hasRoom)) return begun(concerned)
    const exact: Concerned[] = []
    for (const each of concerned) {
      const grown = await this.#grown(op, each, signal)
      if (!grown.ok) return grown
      exact.push(grown.value)
    }
    const full = exact.find(each => !hasRoom(each))
    if (full === undefined) return begun(exact)
    full.kept.refused++
    return { ok: false, error: refusalBy(full) }
  }

  /** With what the write really adds, once the quota has counted all that was written before. */
  async #grown(op: Op, { kept, added }: Concerned, signal: AbortSignal): Promise<Result<Concerned>> {
    const { follower } = kept
    const present = new Present(this.#edge, added, signal)
    const growth = await growthOf(op, follower.ranges, present.measure)
    const { error } = present
    // While it was measured.
    if (error?.code === 'compacted') return this.#grown(op, { kept, added }, signal)
    // The write itself was not sent.
    if (error !== null) return { ok: false, error: { ...error, outcome: 'notApplied' } }
    await follower.reached(present.revision)
    return { ok: true, value: { kept, added: larger(growth, NOTHING) } }
  }
}

/** What a quota of the user counts: all that his roles let him write. Nothing where he may do everything. */
function writableBy(auth: AuthState, user: string): readonly KeyRange[] {
  const rights = auth.enabled ? rightsOf(auth, user) : null
  return rights === null || rights.root ? [] : rights.writable
}

const lackOf = ({ kept: { quota, follower }, added }: Concerned): Unit | null =>
  follower.tally.lacks(added, quota.most)
const hasRoom = (concerned: Concerned): boolean => lackOf(concerned) === null

function begun(concerned: readonly Concerned[]): Result<readonly Concerned[]> {
  for (const { kept, added } of concerned) kept.follower.tally.begin(added)
  return { ok: true, value: concerned }
}

function refusalBy(full: Concerned): KvError {
  const { kept, added } = full
  const unit = lackOf(full) ?? 'bytes'
  const { name, most } = kept.quota
  const [used, limit, more] = [kept.follower.tally.used?.[unit] ?? 0, most[unit], added[unit]].map(written)
  const detail = `${name} has ${used} of ${limit} ${unit}, and this write would add ${more}`
  return refuse('quotaExceeded', { detail }).error
}

const written = (count: number): string => count.toLocaleString('en-US')
