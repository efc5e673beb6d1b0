import { KvorumError } from '@kvorum/client'
import { pb, type Init } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { hasTooManyBytes, inParts } from '../inParts.js'
import { sameValue, type Difference } from './differences.js'

const TXN_KEYS = 100
const TXN_BYTES = 512 * 1024

/** Takes differences back: a few at a time, each on the condition that nobody has changed its key meanwhile. */
export class Reverter {
  reverted = 0
  /** Keys that were left as they are. */
  readonly changedMeanwhile: Uint8Array[] = []
  /** Keys whose old value does not fit in one request with the condition, and that were left as they are. */
  readonly tooLarge: Uint8Array[] = []
  /** Keys that were written without the lease that they had. */
  readonly withoutLease: Uint8Array[] = []
  /** A write that attaches a lease was denied, possibly because of the lease's other keys. */
  isLeaseDenied = false
  readonly #endedLeases = new Set<bigint>()
  readonly #connection: Connection
  #waiting: Difference[] = []
  #bytes = 0

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Whether a key is as close to `before` as it can get. It cannot get a lease back that has ended. */
  async isReverted(before: pb.KeyValue, now: pb.KeyValue): Promise<boolean> {
    if (!sameValue(before, now)) return false
    return before.lease === now.lease || (now.lease === 0n && (await this.#hasEnded(before.lease)))
  }

  async take(difference: Difference): Promise<void> {
    const bytes = difference.key.length + (difference.before?.value.length ?? 0)
    if (this.#waiting.length === TXN_KEYS || this.#bytes + bytes > TXN_BYTES) await this.flush()
    this.#waiting.push(difference)
    this.#bytes += bytes
  }

  async flush(): Promise<void> {
    const group = this.#waiting
    this.#waiting = []
    this.#bytes = 0
    await inParts(group, part =>
      this.#writeUnchanged(part).catch((error: unknown) => {
        if (part.length > 1 || !hasTooManyBytes(error)) throw error
        this.tooLarge.push(part[0]!.key)
      }),
    )
  }

  async #writeUnchanged(group: readonly Difference[]): Promise<void> {
    if (await this.#write(group)) return
    // Somebody has changed one of them: the others are not to suffer for it.
    if (group.length === 1) this.changedMeanwhile.push(group[0]!.key)
    else for (const each of group) if (!(await this.#write([each]))) this.changedMeanwhile.push(each.key)
  }

  async #write(group: readonly Difference[]): Promise<boolean> {
    const hasLost = ({ before }: Difference): boolean =>
      before !== null && this.#endedLeases.has(before.lease)
    try {
      const { succeeded } = await this.#connection.call('etcdserverpb.KV/Txn', {
        compare: group.map(isUnchanged),
        success: group.map(each => takingBack(each, hasLost(each))),
      })
      if (!succeeded) return false
    } catch (error) {
      const code = error instanceof KvorumError ? error.code : null
      if (code === 'ERR_KV_LEASE_NOT_FOUND' && (await this.#findEndedLeases(group))) return this.#write(group)
      this.isLeaseDenied =
        code === 'ERR_KV_PERMISSION_DENIED' &&
        group.some(each => (each.before?.lease ?? 0n) !== 0n && !hasLost(each))
      throw error
    }
    this.reverted += group.length
    this.withoutLease.push(...group.filter(hasLost).map(({ key }) => key))
    return true
  }

  /** Whether there is one that was not known. */
  async #findEndedLeases(group: readonly Difference[]): Promise<boolean> {
    const known = this.#endedLeases.size
    for (const ID of new Set(group.map(({ before }) => before?.lease ?? 0n)))
      if (ID !== 0n) await this.#hasEnded(ID)
    return this.#endedLeases.size > known
  }

  async #hasEnded(ID: bigint): Promise<boolean> {
    if (this.#endedLeases.has(ID)) return true
    const { TTL } = await this.#connection.call('etcdserverpb.Lease/LeaseTimeToLive', { ID })
    if (TTL < 0) this.#endedLeases.add(ID)
    return TTL < 0
  }
}

const isUnchanged = ({ key, after }: Difference): Init<pb.Compare> => ({
  key,
  target: pb.CompareCompareTarget.MOD,
  mod_revision: after?.mod_revision ?? 0,
})

const takingBack = ({ key, before }: Difference, hasLostLease: boolean): Init<pb.RequestOp> =>
  before === null
    ? { request_delete_range: { key } }
    : { request_put: { key, value: before.value, lease: hasLostLease ? 0n : before.lease } }
