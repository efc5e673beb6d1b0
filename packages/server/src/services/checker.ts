import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import {
  decodeInstance,
  encodeInstance,
  fromUtf8,
  isCheckedAlike,
  LIMITS,
  ok,
  prefixRange,
  SERVICES,
  toKeyString,
  utf8,
  type KeyValue,
  type Result,
  type ServiceInstance,
} from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import { ask } from '../rpc/ask.js'
import { watchKeys } from '../rpc/keyWatch.js'
import { pagesBelow } from './readFolder.js'
import { runCheck, type CheckParts } from './runCheck.js'
import { Schedule, type Recurring } from './schedule.js'
import { verdictOn } from './verdict.js'

/** How often a member looks whether it leads, and how long it waits after a refusal, or where there is no service. */
const LOOK_MS = 250
const AGAIN_MS = 1_000
const TELL_LATE_MS = 60_000
/** Of an instance, with what is found out about it. */
const CHECKED_BYTES_MAX = LIMITS.serviceBytesMax + 1024
const NOTHING = 'there is nothing to check'

export interface CheckerParts extends CheckParts {
  /** Of a check that has ended. */
  readonly counted: (isPassed: boolean) => void
}

/**
 * Checks the services of the cluster while this member leads it, so that one member does at a time:
 *
 *     services/... --> schedule --> check --> verdict --> services/..., where something has changed
 */
export class Checker {
  readonly #edge: Edge
  readonly #parts: CheckerParts
  readonly #schedule = new Schedule(LIMITS.serviceChecksAtOnceMax, waitedMs => this.#tellLate(waitedMs))
  readonly #checked = new Map<string, Checked>()
  readonly #checkedMax: number
  readonly #timer: NodeJS.Timeout
  #reign: AbortController | null = null
  /** Since all were read last, an instance has found no room. */
  #isAnyLeftOut = false
  #hasToldFull = false
  #toldLateAt = -Infinity

  /** `edge`: one that may read and write all services. */
  constructor(edge: Edge, parts: CheckerParts, checkedMax: number = LIMITS.serviceChecksMax) {
    this.#checkedMax = checkedMax
    this.#edge = edge
    this.#parts = parts
    this.#timer = setInterval(() => this.#look(), LOOK_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
    this.#end()
  }

  #look(): void {
    const { node } = this.#edge
    const leads = node.leaderNode() === node.self
    if (!leads) return this.#end()
    if (this.#reign !== null) return
    this.#reign = new AbortController()
    // Every check that is under way listens to it; the schedule bounds them.
    setMaxListeners(0, this.#reign.signal)
    void this.#lead(this.#reign.signal)
  }

  #end(): void {
    this.#reign?.abort()
    this.#reign = null
    this.#schedule.clear()
    this.#checked.clear()
  }

  async #lead(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const ended = await this.#follow(signal).catch((error: unknown) => String(error))
      if (signal.aborted) return
      if (ended !== NOTHING)
        this.#edge.logger.debug({ reason: ended }, 'reloading the services that have health checks')
      await delay(AGAIN_MS, undefined, { signal, ref: false }).catch(() => undefined)
    }
  }

  /**
   * Until something is in the way, or there is nothing to check: what. While no service is registered, nothing is watched: a watch
   * makes all writes to the shard dearer.
   */
  async #follow(signal: AbortSignal): Promise<string> {
    const read = await this.#readAll(signal)
    if (!read.ok) return read.error.code
    if (read.value === null) return NOTHING
    const range = prefixRange(utf8(SERVICES))
    const watch = watchKeys(this.#edge, { range, from: read.value + 1, noPut: false }, signal)
    try {
      for (;;) {
        // Those left out are not remembered, as there is no limit to their number: they are read again.
        if (this.#isAnyLeftOut && this.#checked.size < this.#checkedMax) return 'there is room for more'
        const seen = await watch.next()
        if (!seen.ok) return seen.error.code
        if (seen.value === null) return 'the watch was cancelled'
        const { kind, kv } = seen.value.event
        if (kind === 'put') this.#take(kv, signal)
        else this.#drop(toKeyString(kv.key))
        if (kind === 'delete' && this.#checked.size === 0) return NOTHING
      }
    } finally {
      watch.close()
    }
  }

  /** At which revision; null: there is no service. */
  async #readAll(signal: AbortSignal): Promise<Result<number | null>> {
    this.#isAnyLeftOut = false
    const found = new Set<string>()
    let revision = 0
    for await (const page of pagesBelow(this.#edge, SERVICES, true, signal)) {
      if (!page.ok) return page
      revision = page.value.revision
      for (const kv of page.value.kvs) {
        found.add(toKeyString(kv.key))
        this.#take(kv, signal)
      }
    }
    for (const key of this.#checked.keys()) if (!found.has(key)) this.#drop(key)
    return ok(found.size === 0 ? null : revision)
  }

  #take(kv: KeyValue, signal: AbortSignal): void {
    if (signal.aborted) return
    const key = toKeyString(kv.key)
    const instance = decodeInstance(kv.value)
    const known = this.#checked.get(key)
    if (instance?.check === undefined) return this.#drop(key)
    if (kv.value.length > CHECKED_BYTES_MAX) return this.#tellLarge(key)
    if (known?.isOf(instance, kv.mod) === true) return known.renew(instance, kv.mod)
    this.#drop(key)
    if (this.#schedule.size >= this.#checkedMax) return this.#leaveOut()
    const checked = new Checked(this.#edge, this.#parts, { key: kv.key, instance, mod: kv.mod }, signal)
    this.#checked.set(key, checked)
    this.#schedule.add(checked)
  }

  #drop(key: string): void {
    const known = this.#checked.get(key)
    if (known === undefined) return
    this.#checked.delete(key)
    this.#schedule.remove(known)
  }

  #tellLarge(key: string): void {
    this.#drop(key)
    const bytesMax = CHECKED_BYTES_MAX
    this.#edge.logger.warn({ bytesMax }, 'an instance of a service is too large to be checked')
  }

  #tellLate(waitedMs: number): void {
    if (performance.now() < this.#toldLateAt + TELL_LATE_MS) return
    this.#toldLateAt = performance.now()
    this.#edge.logger.warn(
      { waitedMs: Math.round(waitedMs), atOnce: LIMITS.serviceChecksAtOnceMax },
      'Checks of services start late. Remove instances that do not answer, or shorten their timeouts',
    )
  }

  #leaveOut(): void {
    this.#isAnyLeftOut = true
    if (this.#hasToldFull) return
    this.#hasToldFull = true
    const most = this.#checkedMax
    this.#edge.logger.warn({ most }, 'too many instances have health checks, so some are not checked')
  }
}

interface Found {
  readonly key: Uint8Array
  readonly instance: ServiceInstance
  /** The revision at which it was written like this. */
  readonly mod: number
}

/** One instance, and what its checks have come to. */
class Checked implements Recurring {
  readonly #edge: Edge
  readonly #parts: CheckerParts
  readonly #signal: AbortSignal
  #found: Found
  #failures = 0

  constructor(edge: Edge, parts: CheckerParts, found: Found, signal: AbortSignal) {
    this.#edge = edge
    this.#parts = parts
    this.#found = found
    this.#signal = signal
  }

  /** Not if it has registered again and lost its health: then it is checked at once, and its failures are forgotten. */
  isOf(instance: ServiceInstance, mod: number): boolean {
    const known = this.#found
    const startsAfresh =
      mod > known.mod && instance.health === undefined && known.instance.health !== undefined
    return !startsAfresh && isCheckedAlike(instance, known.instance)
  }

  renew(instance: ServiceInstance, mod: number): void {
    // A write of its own may be known here before it is heard of.
    if (mod > this.#found.mod) this.#found = { ...this.#found, instance, mod }
  }

  readonly intervalMs = (): number => this.#found.instance.check!.interval * 1000

  readonly run = (): Promise<void> =>
    this.#check().catch((error: unknown) =>
      this.#edge.logger.error({ error: String(error) }, 'the result of a health check could not be stored'),
    )

  async #check(): Promise<void> {
    const { instance } = this.#found
    const outcome = await runCheck(instance, this.#parts, this.#signal).catch((error: unknown) =>
      String(error),
    )
    if (this.#signal.aborted) return
    this.#parts.counted(outcome === null)
    // What was written meanwhile is judged by what it says now.
    const found = this.#found
    const now = Math.floor(Date.now() / 1000)
    const { failures, health, isDead } = verdictOn(found.instance, this.#failures, outcome, now)
    this.#failures = failures
    if (health === null && !isDead) return
    const next = health === null ? null : { ...found.instance, health }
    const revision = await this.#write(found, next)
    if (revision === null) return
    this.#tell(next, outcome)
    if (next !== null) this.renew(next, revision)
  }

  /** Null: it has been written by somebody else meanwhile, or cannot be at the moment. The next check sees to it. */
  async #write({ key, mod }: Found, next: ServiceInstance | null): Promise<number | null> {
    const { MOD } = pb.CompareCompareTarget
    const { EQUAL } = pb.CompareCompareResult
    const op: Init<pb.RequestOp> =
      next === null
        ? { request_delete_range: { key } }
        : { request_put: { key, value: encodeInstance(next), ignore_lease: true } }
    const compare = [{ key, target: MOD, result: EQUAL, mod_revision: mod }]
    const call = { signal: this.#signal }
    const answer = await ask(this.#edge, 'etcdserverpb.KV/Txn', { compare, success: [op] }, call)
    return answer.ok && answer.value.succeeded === true ? (answer.value.header?.revision ?? null) : null
  }

  #tell(next: ServiceInstance | null, reason: string | null): void {
    const { logger } = this.#edge
    const instance = fromUtf8(this.#found.key).slice(SERVICES.length)
    if (next === null)
      logger.warn(
        { instance, reason },
        'an instance of a service was removed because its checks keep failing',
      )
    else if (reason === null) logger.info({ instance }, 'an instance of a service is healthy')
    else logger.warn({ instance, reason }, 'an instance of a service is unhealthy')
  }
}
