import { assert, LIMITS, type StoreWrite } from '@kvorum/model'
import { Lines } from '../lines/lines.js'
import { Layer, type LayerView } from './layer.js'
import { DELETED, hashOf } from './rowBytes.js'
import { copyOf, type Piece, RowCache } from './rowCache.js'
import { TABLES } from './rowKeys.js'

/**
 * Writes that are not in the store yet, in front of it.
 *
 *     newest   active layer   <- writes go here
 *              frozen layer   <- being written to the store, or waiting for it
 *     oldest   frozen layer
 *     below    the store
 *
 * A layer is dropped only when the store has all of it. Layers are frozen and dropped in order. Beside them all is a cache
 * of current versions. What it has of a key is always the newest, so it is asked first.
 */
export interface Overlay {
  active: Layer
  activeId: number
  activeBytes: number
  /** Oldest first. */
  frozen: FrozenLayer[]
  frozenBytes: number
  /** Id of the newest layer that has been dropped; 0 before the first. */
  dropped: number
  /** The last snapshot, while nothing has been written since. */
  snapshot: OverlaySnapshot | null
  readonly cache: RowCache
  readonly lines: Lines
  /** Rows that soon change or go, by whom they are of: written when somebody looks, or the layer is closed. */
  late: Map<object, LateRows>
}

export interface LateRows {
  rows(): readonly StoreWrite[]
}

interface FrozenLayer {
  readonly id: number
  readonly layer: Layer
  readonly bytes: number
}

/**
 * The layers at one moment; later writes do not show. Whoever orders a fetch takes one at that moment and lays
 * it over the answer: layers that reach the store, and are dropped, while the fetch is under way stay visible.
 */
export interface OverlaySnapshot {
  /** Newest first. */
  readonly layers: readonly LayerView[]
  readonly activeId: number
  /** These go on changing, but can be read as they were. */
  readonly lines: Lines
}

/** Charged per write besides its bytes: the numbers that say where it lies. */
export const WRITE_OVERHEAD_BYTES = 32

export const createOverlay = (
  cacheBytes: number = LIMITS.rowCacheBytes,
  lineKeysMin: number = LIMITS.lineKeysMin,
): Overlay => ({
  active: new Layer(),
  activeId: 1,
  activeBytes: 0,
  frozen: [],
  frozenBytes: 0,
  dropped: 0,
  snapshot: null,
  cache: new RowCache(cacheBytes),
  lines: new Lines(lineKeysMin),
  late: new Map(),
})

export function overlayPut(overlay: Overlay, { key, value }: StoreWrite): void {
  const { active, cache } = overlay
  const hash = hashOf(key, 0, key.length)
  const start = active.put(key, value, hash)
  if (key[0] === TABLES.current) cache.write(active.block, start, key.length, value?.length ?? DELETED, hash)
  overlay.snapshot = null
  overlay.activeBytes += WRITE_OVERHEAD_BYTES + key.length + (value?.length ?? 0)
}

/** The rows are asked for when the layer is closed or looked at, however often they change until then. */
export function overlayPutLate(overlay: Overlay, owner: object, late: LateRows): void {
  overlay.late.set(owner, late)
  overlay.snapshot = null
  overlay.activeBytes += WRITE_OVERHEAD_BYTES
}

/** If the owner's rows were still to be written, they never are. */
export function overlayDropLate(overlay: Overlay, owner: object): void {
  overlay.late.delete(owner)
}

function putLateRows(overlay: Overlay): void {
  if (overlay.late.size === 0) return
  const rows = [...overlay.late.values()].flatMap(late => late.rows())
  // Not `clear`: once V8 has moved a Map's table to the old generation, all later tables and what they name follow it there.
  overlay.late = new Map()
  for (const row of rows) overlayPut(overlay, row)
}

/** Undefined: nobody knows the row, ask the store. Null: there is none. */
export const overlayGet = (overlay: Overlay, key: Uint8Array): Uint8Array | null | undefined =>
  overlayFind(overlay, key, 0, key.length, hashOf(key, 0, key.length))

/** The same for a key that lies in `bytes`. */
export function overlayFind(
  overlay: Overlay,
  bytes: Uint8Array,
  start: number,
  end: number,
  hash: number,
): Buffer | null | undefined {
  const found = overlayLook(overlay, bytes, start, end, hash)
  return found === undefined || found === null ? found : copyOf(found)
}

/** The same without a copy: good until the next row is written. */
export function overlayLook(
  overlay: Overlay,
  bytes: Uint8Array,
  start: number,
  end: number,
  hash: number,
): Piece | null | undefined {
  const cached = overlay.cache.look(bytes, start, end, hash)
  if (cached !== undefined) return cached
  const row = findInLayers(overlay, bytes, start, end, hash)
  return row === undefined || row === null ? row : { bytes: row, start: 0, end: row.length }
}

/** Whether `overlayGet` has an answer. */
export const overlayKnows = (overlay: Overlay, key: Uint8Array): boolean =>
  overlayLook(overlay, key, 0, key.length, hashOf(key, 0, key.length)) !== undefined

function findInLayers(
  { active, frozen }: Overlay,
  bytes: Uint8Array,
  start: number,
  end: number,
  hash: number,
): Buffer | null | undefined {
  const row = active.find(bytes, start, end, hash, active.size)
  if (row >= 0) return active.valueAt(row)
  for (let i = frozen.length - 1; i >= 0; i--) {
    const { layer } = frozen[i]!
    const at = layer.find(bytes, start, end, hash, layer.size)
    if (at >= 0) return layer.valueAt(at)
  }
  return undefined
}

/** The cache takes a row that was fetched. The store had it at a moment from which all layers are still there. */
export function overlayKeep(overlay: Overlay, key: Uint8Array, value: Uint8Array | null): void {
  const hash = hashOf(key, 0, key.length)
  if (findInLayers(overlay, key, 0, key.length, hash) === undefined) overlay.cache.put(key, value, hash)
}

export function layersGet(layers: readonly LayerView[], key: Uint8Array): Uint8Array | null | undefined {
  if (layers.length === 0) return undefined
  const hash = hashOf(key, 0, key.length)
  for (const { layer, size } of layers) {
    const row = layer.find(key, 0, key.length, hash, size)
    if (row >= 0) return layer.valueAt(row)
  }
  return undefined
}

/** Cheap: layers only grow, so that their sizes say what is seen. */
export function overlaySnapshot(overlay: Overlay): OverlaySnapshot {
  putLateRows(overlay)
  return keysSnapshot(overlay)
}

/** For rows of keys, versions and attachments only. None of those is late, so the late rows stay unwritten. */
export function keysSnapshot(overlay: Overlay): OverlaySnapshot {
  if (overlay.snapshot !== null) return overlay.snapshot
  const layers = overlay.frozen.map(({ layer }) => ({ layer, size: layer.size })).reverse()
  const { active, activeId, lines } = overlay
  if (active.size > 0) layers.unshift({ layer: active, size: active.size })
  overlay.snapshot = { layers, activeId, lines }
  return overlay.snapshot
}

/** Whether something written after the snapshot may have left the layers already, so that neither shows it. */
export const snapshotIsStale = (overlay: Overlay, snapshot: OverlaySnapshot): boolean =>
  overlay.dropped >= snapshot.activeId

/** Closes the active layer: its writes are one batch for the store. Null: there is nothing. */
export function overlayFreeze(
  overlay: Overlay,
): { writes: Iterable<StoreWrite>; bytes: number; id: number } | null {
  putLateRows(overlay)
  if (overlay.active.size === 0) return null
  const { active: layer, activeId: id, activeBytes: bytes } = overlay
  overlay.frozen.push({ id, layer, bytes })
  overlay.frozenBytes += bytes
  overlay.active = new Layer()
  overlay.activeId = id + 1
  overlay.activeBytes = 0
  overlay.snapshot = null
  return { writes: layer, bytes, id }
}

/** The store has the batch that `overlayFreeze` returned under this id. */
export function overlayDrop(overlay: Overlay, id: number): void {
  const oldest = overlay.frozen[0]
  assert(oldest !== undefined && oldest.id === id, () => `layer ${id} is not the oldest`)
  overlay.frozen.shift()
  overlay.frozenBytes -= oldest.bytes
  overlay.dropped = id
  overlay.snapshot = null
}

/** Charged bytes of all layers; the owner stops applying above its bound. */
export const overlayBytes = (overlay: Overlay): number => overlay.activeBytes + overlay.frozenBytes
