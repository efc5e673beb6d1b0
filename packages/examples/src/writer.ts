import { compare, op, type Keyspace, type Operation, type OperationResult, type Txn } from 'kvorum'
import { Expiry } from './expiry.js'
import { repeated } from './repeated.js'

/** How long an attempt that got no response may still arrive. */
const LATE_MS = 600_000
/** UTF-8 never contains this byte, so no key that is text looks like a marker. */
const MARK = 0xff

/** Whether a `Writer` has stored this key for its own use. */
export const isMarker = (key: Uint8Array): boolean => key.at(-1) === MARK

/**
 * Retries idempotent transactions. With etcd, or with `exactlyOnce: false`, an attempt that got no response can arrive
 * after its retry and undo a newer write. So a retry also writes a marker, which makes all earlier attempts fail. The
 * marker expires after ten minutes.
 */
export class Writer {
  readonly #db: Keyspace
  readonly #expiry: Expiry
  /** The revision of the last response. */
  #revision = 0

  constructor(db: Keyspace) {
    this.#db = db
    this.#expiry = new Expiry(db)
  }

  /** `key` is one of the keys that `txn` writes. The marker is stored next to it, so that they share a shard. */
  commit(key: string, txn: Txn): Promise<readonly OperationResult[]> {
    const marker = Buffer.concat([Buffer.from(key), Buffer.of(MARK)])
    let attempts = 0
    return repeated(() =>
      attempts++ === 0
        ? this.#attempt(marker, [op.txn(txn)])
        : this.#expiry.write(LATE_MS, lease =>
            this.#attempt(marker, [op.txn(txn), op.put(marker, '', { lease })]),
          ),
    )
  }

  async #attempt(marker: Uint8Array, success: readonly Operation[]): Promise<readonly OperationResult[]> {
    for (;;) {
      const compares = [compare.mod({ key: marker }, '<', this.#revision + 1)]
      const { revision, results } = await this.#db.txn({ compares, success })
      this.#revision = revision
      if (results[0]?.kind === 'txn') return results[0].results
    }
  }
}
