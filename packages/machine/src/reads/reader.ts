import type { Checksum, GroupId, KeyRange, Revision } from '@kvorum/model'
import type { LineAccess } from '../lines/lines.js'
import {
  keysSnapshot,
  layersGet,
  type Overlay,
  overlayGet,
  overlayKnows,
  type OverlaySnapshot,
  snapshotIsStale,
} from '../rows/overlay.js'
import { type Ahead, createAhead, type Prefetched, type View } from '../rows/view.js'
import type { Machine } from '../state/machine.js'

/**
 * One frozen view of a shard, for one read of several fetches. The owner makes it at the moment from which the
 * store view of all its fetches dates: that store view holds every layer dropped before the snapshot was taken
 * and nothing that was written after it.
 */
export interface Reader {
  readonly group: GroupId
  readonly checksum: Checksum
  readonly range: KeyRange
  readonly responseBytesMax: number
  readonly revision: Revision
  readonly compactRevision: Revision
  /** A command is half written at this revision; 0: none. Invisible to this reader. */
  readonly applying: Revision
  readonly view: View
}

/** `at`: the revision of what is read, and of its header; the owner knows that nothing at or below it is missing. */
export function createReader(
  machine: Machine,
  snapshot: OverlaySnapshot,
  at: Revision = Math.max(machine.revision, machine.compactRevision),
): Reader {
  const { group, checksum, range, responseBytesMax, compactRevision, applying } = machine
  const { layers, lines } = snapshot
  const view: View = {
    checksum,
    revision: machine.revision,
    compactRevision,
    past: () => applying !== 0,
    lookup: key => layersGet(layers, key),
    knows: key => layersGet(layers, key) !== undefined,
    layers: () => layers,
    ahead: null,
    lineAccess: { lines, machine, applied: machine.applied },
  }
  return { group, checksum, range, responseBytesMax, revision: at, compactRevision, applying, view }
}

/** What a command sees: the state before it, whatever it has written of itself already. */
export const commandView = (machine: Machine, overlay: Overlay, prefetched: Prefetched | null): View =>
  new CommandView(machine, overlay, prefetched)

class CommandView implements View {
  readonly checksum: Checksum
  readonly revision: Revision
  readonly compactRevision: Revision
  readonly #machine: Machine
  readonly #overlay: Overlay
  readonly #prefetched: Prefetched | null
  /** Null until it is needed: what was fetched is usually in the row cache too. */
  #ahead: Ahead | null = null

  constructor(machine: Machine, overlay: Overlay, prefetched: Prefetched | null) {
    this.checksum = machine.checksum
    this.revision = machine.revision
    this.compactRevision = machine.compactRevision
    this.#machine = machine
    this.#overlay = overlay
    this.#prefetched = prefetched
  }

  past(): boolean {
    return this.#machine.applying !== 0
  }

  lookup(key: Uint8Array): Uint8Array | null | undefined {
    return overlayGet(this.#overlay, key)
  }

  knows(key: Uint8Array): boolean {
    return overlayKnows(this.#overlay, key)
  }

  layers(): OverlaySnapshot['layers'] {
    return keysSnapshot(this.#overlay).layers
  }

  get lineAccess(): LineAccess {
    return { lines: this.#overlay.lines, machine: this.#machine, applied: this.#machine.applied }
  }

  get ahead(): Ahead {
    this.#ahead ??= createAhead(this.#prefetched)
    const fetched = this.#ahead.prefetched
    // While the command waited, or entries before it, layers that came after the fetch may have gone into the store.
    if (fetched !== null && snapshotIsStale(this.#overlay, fetched.overlay)) this.#ahead = createAhead(null)
    return this.#ahead
  }
}
