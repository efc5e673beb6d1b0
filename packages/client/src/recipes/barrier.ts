import { EMPTY } from '@kvorum/model'
import { bytesOf, type Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { checkNames } from '../optionNames.js'
import type { CallOptions } from '../options.js'
import { nextChange } from './changes.js'
import { lockAt, type Lock } from './lock.js'
import { folderOf, takePlace, type PlaceOptions } from './place.js'
import { UNTIL_ANSWERED } from './untilAnswered.js'

/** A barrier: `passed` blocks while at least one client holds it. */
export class Barrier {
  readonly #db: Keyspace
  readonly #folder: Uint8Array

  /** @internal */
  constructor(db: Keyspace, name: Bytes) {
    this.#db = db
    this.#folder = folderOf('the name of a barrier', name)
  }

  /** Holds the barrier until the returned lock is released or lost. */
  async hold(options: PlaceOptions = {}): Promise<Lock> {
    checkNames('lock', options)
    const value = bytesOf('the value of a barrier', options.value ?? EMPTY)
    return lockAt(this.#db, await takePlace(this.#db, this.#folder, value, options))
  }

  /** Resolves once no client holds the barrier. Its first read can fail like any call; after that, it outlasts any outage. */
  async passed(options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    checkNames('wait', options)
    const prefix = this.#folder
    for (let call: CallOptions = options; ; call = { ...options, ...UNTIL_ANSWERED }) {
      const { count, revision } = await this.#db.range({ prefix }, { ...call, countOnly: true })
      if (count === 0) return
      await nextChange(this.#db, { prefix }, revision + 1, options.signal, 'delete')
    }
  }
}
