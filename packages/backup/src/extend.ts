import { chainEndingAt } from './archive.js'
import { flawAtEnd, type Inventory } from './inventory.js'
import { fileNameOf, type Piece } from './piece.js'
import type { Place } from './place.js'
import { Spread } from './spread/spread.js'
import { SpreadFile } from './spread/spreadFile.js'
import type { Disguise } from './take.js'

const HASH_BYTES = 32

/**
 * Why a further file of changes could not be restored; null if it could. Only the end of each file is read, so this finds
 * files that are missing, cut short, swapped or encrypted with another key, but not damage inside them.
 * `warn`: it could be restored, but some shares are lost.
 */
export async function whyNotExtend(
  place: Place,
  inventory: Inventory,
  disguise: Disguise | null,
  warn: (problem: string) => void,
): Promise<string | null> {
  const { pieces } = inventory
  const chain =
    flawAtEnd(inventory)?.problem ?? (pieces.length === 0 ? [] : chainEndingAt(pieces, pieces.length - 1))
  if (typeof chain === 'string') return chain
  const [rival] = place instanceof Spread ? await place.rivalsOf(chain) : []
  if (rival !== undefined) return rival.problem
  const weakened: string[] = []
  for (const piece of chain) {
    const problem = await problemOf(place, piece, disguise, name => weakened.push(name)).catch(
      (error: unknown) => (error as Error).message,
    )
    if (problem !== null) return problem
  }
  if (weakened.length > 0)
    warn(
      `${weakened[0]} has lost shares, so the backup survives the loss of fewer directories. ` +
        `To rebuild them, run kvorum backup verify --repair with all of ${place.name}.`,
    )
  return null
}

async function problemOf(
  place: Place,
  piece: Piece,
  disguise: Disguise | null,
  lacksShares: (name: string) => void,
): Promise<string | null> {
  const name = fileNameOf(piece)
  if (disguise !== null && !piece.encrypted) return `${name} is not encrypted.`
  const stored = await place.open(name)
  try {
    if (place instanceof Spread && !(stored instanceof SpreadFile)) return `${name} was made without parity.`
    if (place instanceof Spread && stored instanceof SpreadFile) {
      const { data, parity } = stored.end
      if (data !== place.code?.data || parity !== place.code.parity)
        return `${name} was made with ${data + parity} directories and parity ${parity}.`
      if (stored.shares.includes(null)) lacksShares(name)
    }
    const file = (await disguise?.reader(name, stored)) ?? stored
    if (file.size !== piece.bytes) return `${name} has ${file.size} bytes instead of ${piece.bytes}.`
    const hash = await file.read(file.size - HASH_BYTES, HASH_BYTES)
    return hash.toString('hex') === piece.sha256 ? null : `${name} is damaged, or was changed.`
  } finally {
    await stored.close()
  }
}
