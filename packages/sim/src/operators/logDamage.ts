import { recover, type MemoryDisk } from '@kvorum/storage'
import type { Random } from '../determinism/random.js'

const SECTOR_BYTES = 512
/** Of a segment; damage there is another row of the recovery table. */
const HEADER_BYTES = 64

/**
 * - lost: it reads as zeros.
 * - torn: its first part is intact, and the rest is garbage.
 * - stale: the disk dropped writes that it had confirmed. The sector is as it was some appends ago, or still has records of
 *   another place in the log.
 */
const SECTOR_DAMAGES = ['lost sector', 'torn sector', 'stale sector'] as const
export type SectorDamage = (typeof SECTOR_DAMAGES)[number]

/** A segment, and up to where the log itself proves that it was synced. */
interface Synced {
  readonly name: string
  readonly end: number
}

/** Flips a bit that was synced long ago. False: there was none. */
export function flipBit(disk: MemoryDisk, random: Random): boolean {
  const segments = syncedParts(disk)
  if (segments.length === 0) return false
  const { name, end } = random.pick(segments)
  if (end <= HEADER_BYTES) return false
  disk.flip(name, random.int(HEADER_BYTES, end - 1), 1 << random.int(0, 7))
  return true
}

/** Damages a sector that was synced long ago. Null: nothing has changed. */
export function damageSector(disk: MemoryDisk, random: Random): SectorDamage | null {
  const sectors = syncedParts(disk).flatMap(({ name, end }) =>
    Array.from({ length: Math.floor(end / SECTOR_BYTES) }, (_, i) => ({ name, offset: i * SECTOR_BYTES })),
  )
  if (sectors.length === 0) return null
  const damage = random.pick(SECTOR_DAMAGES)
  const { name, offset } = random.pick(sectors)
  const other = random.pick(sectors)
  const before = disk.readSync(name, offset, SECTOR_BYTES)
  const after = damaged(damage, before, disk.readSync(other.name, other.offset, SECTOR_BYTES), random)
  for (const [i, byte] of before.entries()) disk.flip(name, offset + i, byte ^ after[i]!)
  return Buffer.compare(before, after) === 0 ? null : damage
}

function damaged(damage: SectorDamage, sector: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  const intact = random.int(1, SECTOR_BYTES - 1)
  switch (damage) {
    case 'lost sector':
      return new Uint8Array(SECTOR_BYTES)
    case 'torn sector':
      return sector.map((byte, i) => (i < intact ? byte : random.int(0, 255)))
    case 'stale sector':
      return random.chance(0.5) ? other : sector.slice().fill(0, intact)
  }
}

/** Damage in the last batch looks like a torn tail, which must be cut and not reported. */
function syncedParts(disk: MemoryDisk): Synced[] {
  const segments = disk.listSync().filter(({ name }) => name.endsWith('.wal'))
  return segments.map(({ name, bytes }, i) => ({
    name,
    end: i === segments.length - 1 ? lastBatchAt(disk) : bytes,
  }))
}

/** Where the last whole batch of the log begins: what recovery would write again; 0 where it cannot tell. */
function lastBatchAt(disk: MemoryDisk): number {
  const recovered = recover(disk.listSync(), disk.readSync.bind(disk), null)
  const rewrite = recovered.kind === 'refused' ? undefined : recovered.repairs.find(op => op.kind === 'write')
  return rewrite?.kind === 'write' ? rewrite.offset : 0
}
