import {
  concatBytes,
  decodeInstance,
  encodeInstance,
  fromUtf8,
  instanceProblem,
  LIMITS,
  SERVICE_NAME,
  SERVICES,
  utf8,
  wholeCheck,
  withHealthOf,
  type ServiceCheck,
  type ServiceInstance,
} from '@kvorum/model'
import { checkObject, textOf } from '../arguments.js'
import { backoffMs } from '../backoff.js'
import { newId, sleep } from '../clock.js'
import { asJson } from '../codecs.js'
import { invalid, isClosedError, KvorumError } from '../error.js'
import type { Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import type { Lease } from '../lease.js'
import { linkSignals, unlessAborted } from '../linkedSignal.js'
import { checkNames } from '../optionNames.js'
import { compare, op } from '../txn.js'
import { nextChange } from './changes.js'
import type { Instance } from './instances.js'
import { again, folderOf, leaseFor, leave } from './place.js'
import { revoke } from './revoke.js'

/** The timing of a health check. */
interface CheckTimes {
  /** Seconds between checks. Default: 10. */
  readonly interval?: number
  /** Seconds to wait for a response before the check fails. Default: 2. */
  readonly timeout?: number
  /** Number of consecutive failed checks after which the instance is unhealthy. Default: 3. */
  readonly failures?: number
}

/** How the cluster checks the health of an instance: by opening a TCP connection, or by sending an HTTP GET request. */
export type CheckOptions =
  | ({ readonly kind: 'tcp' } & CheckTimes)
  | ({
      readonly kind: 'http'
      /** Default: `/`. */
      readonly path?: string
      /** The expected status. Default: any from 200 to 299. */
      readonly status?: number
    } & CheckTimes)

export interface RegisterOptions {
  /** Distinguishes instances at the same address. Default: a new id. */
  readonly id?: string
  /** Seconds until the instance is removed if this process crashes or loses its connection. Default: 10. */
  readonly ttl?: number
  /**
   * A health check that the cluster runs; the instance is healthy only while it passes. The service name must then be a
   * DNS label (1 to 63 lowercase letters, digits and hyphens). Not supported in a namespace.
   */
  readonly check?: CheckOptions
  /**
   * Cancels `register`, which has no timeout while the cluster gives no answer. Has no effect once the instance is
   * registered.
   */
  readonly signal?: AbortSignal
}

/** Another registration that has the key, and the revision at which it was seen there. */
interface Successor {
  readonly seenAt: number
}

const TTL_DEFAULT = 10
const PAUSES = { attemptsMax: Infinity, initialMs: 100, maxMs: 2_000 }

/**
 * The registration of a service instance. It lasts while this process is running and connected. If its lease is lost in
 * an outage, the instance is registered again automatically. Keys and values follow etcd's naming package, so Go gRPC
 * clients can discover it too. If someone deletes the instance, it does not come back until the next `update`, or until
 * the lease is lost. A later registration with the same id takes over; this one is then not registered again while that
 * one lasts.
 */
export class Registration {
  readonly #db: Keyspace
  readonly #key: Uint8Array
  readonly #ttl: number
  readonly #check: ServiceCheck | undefined
  readonly #closing = new AbortController()
  #instance: Instance
  #lease: Lease | null = null
  #running: Promise<void> | null = null
  /** Resolves when all writes so far have finished or failed. */
  #writing: Promise<unknown> = Promise.resolve()
  /** The update that waits for its turn. It writes the newest data, so later updates share it. */
  #waiting: Promise<void> | null = null

  /** @internal */
  constructor(
    db: Keyspace,
    key: Uint8Array,
    instance: Instance,
    { ttl = TTL_DEFAULT, check }: { readonly ttl?: number; readonly check?: ServiceCheck | undefined },
  ) {
    this.#db = db
    this.#key = key
    this.#instance = copyOf(instance)
    this.#ttl = ttl
    this.#check = check
  }

  /** @internal */
  async begin(signal: AbortSignal | undefined): Promise<this> {
    signal?.throwIfAborted()
    const registering = this.#register()
    this.#running = registering.then(() => this.#keep()).catch(() => undefined)
    try {
      await unlessAborted(registering, signal)
    } catch (error) {
      await leave(this.#db, this.close())
      throw error
    }
    return this
  }

  /**
   * Replaces the data of the instance. Even if it rejects, the new data is used whenever the instance is registered again.
   * Writes nothing while a later registration has the same id. Rejects with ERR_KV_CLOSED after `close`.
   */
  async update(instance: Instance): Promise<void> {
    if (this.#closing.signal.aborted) throw new KvorumError('ERR_KV_CLOSED', 'the registration is closed')
    instanceFor(instance, this.#check)
    this.#instance = copyOf(instance)
    this.#waiting ??= this.#inTurn(async () => {
      this.#waiting = null
      await this.#put(this.#lease!)
    })
    await this.#waiting
  }

  /** Deregisters the instance. */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.#running
    if (this.#lease !== null) await revoke(this.#lease)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #register(): Promise<void> {
    const closing = this.#closing.signal
    const lease = await leaseFor(this.#db, this.#ttl, closing)
    const write = async (): Promise<Successor | null> => {
      const successor = await this.#put(lease)
      if (successor === null) this.#lease = lease
      return successor
    }
    try {
      for (let successor; (successor = await this.#inTurn(write)) !== null;)
        await nextChange(this.#db, this.#key, successor.seenAt + 1, closing)
    } catch (error) {
      await revoke(lease).catch(() => undefined)
      throw error
    }
  }

  /** One write at a time: a late one could bring back older data, or attach the key to a lease that is no longer renewed. */
  #inTurn<Result>(write: () => Promise<Result>): Promise<Result> {
    const written = this.#writing.then(write)
    this.#writing = written.catch(() => undefined)
    return written
  }

  /** Resolves with null if it has written the key. */
  async #put(lease: Lease): Promise<Successor | null> {
    const closing = this.#closing.signal
    const instance = instanceFor(this.#instance, this.#check)
    const putBlindly = async (error: unknown): Promise<null> => {
      const mayNotRead = error instanceof KvorumError && error.code === 'ERR_KV_PERMISSION_DENIED'
      if (!mayNotRead || this.#check !== undefined) throw error
      await this.#db.put(this.#key, encodeInstance(instance), { lease })
      return null
    }
    return again(this.#db, () => this.#replace(instance, lease).catch(putBlindly), closing)
  }

  /** Compares the last change. That keeps the health that the cluster has recorded, and stops an attempt that arrives late. */
  async #replace(instance: ServiceInstance, lease: Lease): Promise<Successor | null> {
    for (;;) {
      const { entries, revision } = await this.#db.range(this.#key)
      const [found = null] = entries
      // Only the first write may take the key from another registration. If a later one did, closing would remove the successor.
      const isOfAnother = found !== null && ![0n, lease.id, this.#lease?.id].includes(found.lease)
      if (isOfAnother && this.#lease !== null) return { seenAt: revision }
      const value = encodeInstance(
        withHealthOf(instance, found === null ? null : decodeInstance(found.value)),
      )
      const isStill =
        found === null ? compare.missing(this.#key) : compare.mod({ key: this.#key }, '=', found.modRevision)
      const { succeeded } = await this.#db.txn({
        compares: [isStill],
        success: [op.put(this.#key, value, { lease })],
      })
      if (succeeded) return null
    }
  }

  async #keep(): Promise<void> {
    const closing = this.#closing.signal
    for (let failures = 0; !closing.aborted;) {
      if (this.#lease?.signal.aborted === false) {
        failures = 0
        const { signal, unlink } = linkSignals(closing, this.#lease.signal)
        await aborted(signal)
        unlink()
        continue
      }
      await this.#register().catch((error: unknown) => {
        if (isClosedError(error)) throw error
        failures++
      })
      if (failures > 0) {
        const { clock } = this.#db
        await sleep(clock, backoffMs(PAUSES, failures, clock.random()), closing)
      }
    }
  }
}

const aborted = (signal: AbortSignal): Promise<void> =>
  new Promise(resolve => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })

export async function register(
  db: Keyspace,
  service: Bytes,
  instance: Instance,
  options: RegisterOptions,
  isPart: boolean,
): Promise<Registration> {
  checkNames('register', options)
  if (options.check !== undefined) checkNames('check', options.check)
  const check = options.check === undefined ? undefined : wholeCheck(options.check)
  instanceFor(instance, check)
  const folder = folderOf('the name of a service', service)
  const id = utf8(textOf('id', options.id ?? newId(db.clock)))
  const { ttl, signal } = options
  const about = { ...(ttl !== undefined && { ttl }), check }
  if (check === undefined) return new Registration(db, concatBytes(folder, id), instance, about).begin(signal)
  if (isPart)
    throw invalid('a server with a check cannot be registered in a namespace: the cluster would not find it')
  if (!SERVICE_NAME.test(fromUtf8(folder).slice(0, -1)))
    throw invalid('with a check, the name of a service must be 1 to 63 lowercase letters, digits and hyphens')
  return new Registration(db, concatBytes(utf8(SERVICES), folder, id), instance, about).begin(signal)
}

/** The caller may change its object, and the instance is written again after a lost lease. */
const copyOf = (instance: Instance): Instance =>
  JSON.parse(JSON.stringify(instanceFor(instance, undefined))) as Instance

/** The instance in its stored form. Throws if it is invalid. */
function instanceFor(given: Instance, check: ServiceCheck | undefined): ServiceInstance {
  checkObject('an instance', given)
  const { address, metadata, weight, zone, tags } = given
  const instance = {
    address,
    metadata,
    ...(weight !== undefined && { weight }),
    ...(zone !== undefined && { zone }),
    ...(tags !== undefined && { tags }),
    ...(check !== undefined && { check }),
  }
  const problem = instanceProblem(instance) ?? sizeProblem(instance)
  if (problem !== null) throw invalid(`a server cannot be registered: ${problem}`)
  return instance
}

function sizeProblem(instance: ServiceInstance): string | null {
  const { length } = asJson('the metadata of an instance', () => encodeInstance(instance))
  const isLarge = instance.check !== undefined && length > LIMITS.serviceBytesMax
  return isLarge ? `with a check, its data must not exceed ${LIMITS.serviceBytesMax} bytes` : null
}
