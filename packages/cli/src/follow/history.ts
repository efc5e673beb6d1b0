import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { byRevision } from '../mirror/mirror.js'
import { ALL_KEYS } from './cluster.js'
import { TryAgain } from './failures.js'
import { within } from './waiting.js'

/** Everything that one write did. */
export interface Change {
  readonly revision: number
  readonly events: readonly pb.Event[]
  /** Roughly the memory that it takes. */
  readonly bytes: number
}

const BUFFER_BYTES_MAX = 16 * 1024 * 1024
const EVENT_BYTES = 256
const WAIT_MS = 100

const changeOf = (events: readonly pb.Event[]): Change => ({
  revision: events[0]!.kv!.mod_revision,
  events,
  bytes: events.reduce((sum, { kv }) => sum + EVENT_BYTES + kv!.key.length + kv!.value.length, 0),
})

/** The changes of a cluster from one revision on, without a gap. Reads ahead until the connection is closed. */
export class History {
  readonly #changes: Change[] = []
  #bytes = 0
  #failure: { readonly error: unknown } | null = null
  #onChanges: (() => void) | null = null
  #onRoom: (() => void) | null = null

  /** `last`: the revision after which it stops reading. */
  constructor(cluster: Connection, first: number, last = Infinity) {
    this.#read(cluster, first, last).catch((error: unknown) => (this.#failure = { error }))
  }

  /** The next changes, which stay until they are dropped. Empty if none arrives within a moment. */
  async peek(most: number): Promise<readonly Change[]> {
    if (this.#changes.length === 0) {
      if (this.#failure !== null) throw this.#failure.error
      await within(WAIT_MS, new Promise<void>(resolve => (this.#onChanges = resolve)))
    }
    return this.#changes.slice(0, most)
  }

  drop(count: number): void {
    for (const { bytes } of this.#changes.splice(0, count)) this.#bytes -= bytes
    this.#onRoom?.()
  }

  async #read(cluster: Connection, first: number, last: number): Promise<void> {
    let next = first
    for await (const response of cluster.watch({ ...ALL_KEYS, start_revision: first })) {
      if (response.canceled)
        throw new TryAgain(`the watch was canceled: ${response.cancel_reason || 'compacted'}`)
      for (const change of byRevision(response.events).map(changeOf)) {
        if (change.revision !== next) throw gap(next, change.revision)
        this.#changes.push(change)
        this.#bytes += change.bytes
        this.#onChanges?.()
        if (next++ === last) return
      }
      while (this.#bytes > BUFFER_BYTES_MAX) await new Promise<void>(resolve => (this.#onRoom = resolve))
    }
    throw new TryAgain('the watch has ended')
  }
}

const gap = (expected: number, found: number): Error =>
  new Error(
    `revision ${expected - 1} is followed by ${found}, and such a gap cannot be copied. ` +
      'A cluster has gaps after a split, with --replicas, or after a restore with --bump-revision.',
  )
