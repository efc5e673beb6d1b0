import { createHmac, randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { bcryptText, verifyBcrypt } from './bcryptHash.js'
import { EMPTY, LIMITS, ok, refuse, type Result } from '@kvorum/model'

/** Cost of a hash: 2^15 blocks of 8 x 128 bytes, 32 MiB and about a tenth of a second. */
const LOG_N = 15
const BLOCK = 8
const PARALLEL = 1
const FORMAT = 1
const SALT_BYTES = 16
const HASH_BYTES = 32
const HEAD_BYTES = 4
const MEMORY_MAX = 128 * 1024 * 1024

/** Matches no password. Unlike an empty hash, which marks a user that never has one, it can be changed later. */
export const UNUSABLE_HASH: Uint8Array = Uint8Array.of(0)

/** A hash from etcd, which stores an empty one when a password is changed to nothing. */
export const hashFromEtcd = (hash: Uint8Array): Uint8Array => (hash.length === 0 ? UNUSABLE_HASH : hash)

/**
 * Hashes passwords, few at a time, in the thread pool that syncs and reads of the store share. What waits is
 * bounded: more is refused at once.
 */
export class Passwords {
  readonly #logN: number
  readonly #secret = randomBytes(32)
  /** By stored hash: a quick, keyed hash of the password that matched it. It goes when the password is changed. */
  readonly #matched = new WeakMap<Uint8Array, Buffer>()
  #running = 0
  readonly #waiting: (() => void)[] = []

  constructor(logN = LOG_N) {
    this.#logN = logN
  }

  /** format, log2 N, r, p, salt, hash. `seed`: at least 16 bytes that no other password has. */
  async hash(password: string, seed: Uint8Array = randomBytes(SALT_BYTES)): Promise<Result<Uint8Array>> {
    const salt = seed.subarray(0, SALT_BYTES)
    const hash = await this.#derive(password, salt, [this.#logN, BLOCK, PARALLEL])
    if (!hash.ok) return hash
    return ok(Buffer.concat([Buffer.of(FORMAT, this.#logN, BLOCK, PARALLEL), salt, hash.value]))
  }

  /**
   * Whether the password is the one of `stored`. Without a stored one (no such user, or one without a password)
   * it takes as long, and is wrong. One that came from etcd with a snapshot is a bcrypt hash.
   *
   * A password that was right before is recognised at once. So the caller must count a wrong one before it lets many more be tried.
   */
  async verify(password: string, stored: Uint8Array): Promise<Result<boolean>> {
    // Refusing only the wrong ones would give the right one away.
    if (this.#waiting.length >= LIMITS.passwordQueueMax) return refuse('tooManyRequests')
    const quick = this.quickHash(password, stored)
    if (timingSafeEqual(quick, this.#matched.get(stored) ?? NO_HASH)) return ok(true)
    const right = await this.#verifySlowly(password, stored)
    if (right.ok && right.value) this.#matched.set(stored, quick)
    return right
  }

  /** Stands for the pair in this process, without keeping the password. */
  quickHash(password: string, stored: Uint8Array): Buffer {
    return createHmac('sha256', this.#secret).update(stored).update(password).digest()
  }

  async #verifySlowly(password: string, stored: Uint8Array): Promise<Result<boolean>> {
    const bcrypt = bcryptText(stored)
    if (bcrypt !== null) return this.#limited(() => verifyBcrypt(password, bcrypt))
    const known = stored.length === HEAD_BYTES + SALT_BYTES + HASH_BYTES && stored[0] === FORMAT
    const [, logN = this.#logN, block = BLOCK, parallel = PARALLEL] = known ? stored : EMPTY
    const salt = known ? stored.subarray(HEAD_BYTES, HEAD_BYTES + SALT_BYTES) : NO_SALT
    const derived = await this.#derive(password, salt, [logN, block, parallel])
    if (!derived.ok) return derived
    const expected = known ? stored.subarray(HEAD_BYTES + SALT_BYTES) : NO_HASH
    return ok(timingSafeEqual(derived.value, expected) && known)
  }

  #derive(
    password: string,
    salt: Uint8Array,
    [logN, r, p]: readonly [number, number, number],
  ): Promise<Result<Buffer>> {
    return this.#limited(() => derive(password, salt, 2 ** logN, r, p))
  }

  async #limited<Value>(work: () => Promise<Value>): Promise<Result<Value>> {
    if (this.#running >= LIMITS.passwordHashesMax) {
      if (this.#waiting.length >= LIMITS.passwordQueueMax) return refuse('tooManyRequests')
      await new Promise<void>(resolve => this.#waiting.push(resolve))
    } else this.#running++
    try {
      return ok(await work())
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#running--
      else next()
    }
  }
}

const NO_SALT = Buffer.alloc(SALT_BYTES)
const NO_HASH = Buffer.alloc(HASH_BYTES)

function derive(password: string, salt: Uint8Array, N: number, r: number, p: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    scrypt(password.normalize(), salt, HASH_BYTES, { N, r, p, maxmem: MEMORY_MAX }, (error, hash) => {
      if (error === null) resolve(hash)
      else reject(error)
    })
  })
}
