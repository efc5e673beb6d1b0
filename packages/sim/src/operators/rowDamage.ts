import { META_ROW } from '@kvorum/placement'
import type { StoreRow } from '@kvorum/model'
import { MemoryEngine } from '@kvorum/storage'
import type { Random } from '../determinism/random.js'
import type { FlippedRow } from '../node/simNode.js'

/** What a disk does to a state store while nobody looks. */
const DAMAGES = [
  'a row is changed',
  'the row of a shard is gone',
  'the row of the members is cut',
  'no row is left',
] as const
/** Where shards split and move, the few rows that say which keys a replica has matter most. */
const SHARD_DAMAGES = [...DAMAGES, 'the row of a shard is changed'] as const
export type RowDamage = (typeof SHARD_DAMAGES)[number]

/** The store as it is afterwards, and what happened; null: there was nothing to damage. */
export function damageRows(
  engine: MemoryEngine,
  random: Random,
  isSharded: boolean,
): { readonly engine: MemoryEngine; readonly damage: RowDamage; readonly flip?: FlippedRow } | null {
  const damage = random.pick<RowDamage>(isSharded ? SHARD_DAMAGES : DAMAGES)
  if (damage === 'no row is left') return { engine: new MemoryEngine(), damage }
  const row = random.pick([null, ...rowsFor(engine, damage)])
  if (row === null) return null
  if (damage === 'the row of a shard is gone')
    engine.batchSync([{ key: row.key, value: null }], { sync: true })
  else if (damage === 'the row of the members is cut') engine.corrupt(row.key, row.value.subarray(0, 9))
  else {
    const flip = { key: row.key, before: row.value, after: flipped(row, random) }
    engine.corrupt(flip.key, flip.after)
    return { engine, damage, flip }
  }
  return { engine, damage }
}

const GROUP_TABLE = 'G'.charCodeAt(0)
const SHARD_ROW = 'M'.charCodeAt(0)
/** With the marks of a replica that is half installed, or has moved away. */
const ROWS_WITH_RANGE = Buffer.from('MIX')

function rowsFor(engine: MemoryEngine, damage: RowDamage): readonly StoreRow[] {
  const all = {
    gte: Buffer.of(0),
    lt: Buffer.of(0xff),
    reverse: false,
    values: true,
    rowsMax: Infinity,
    bytesMax: Infinity,
  }
  const { rows } = engine.fetchSync({ gets: [], scans: [all] }).pages[0]!
  const isOfMembers = ({ key }: StoreRow): boolean => key[0] === META_ROW[0]
  if (damage === 'the row of the members is cut')
    return rows.filter(({ key }) => key.length === 1 && key[0] === META_ROW[0])
  if (damage === 'a row is changed') return rows.filter(row => row.value.length > 0 && !isOfMembers(row))
  if (damage === 'the row of a shard is changed')
    return rows.filter(({ key }) => key[0] === GROUP_TABLE && ROWS_WITH_RANGE.includes(key[5]!))
  return rows.filter(({ key }) => key[0] === GROUP_TABLE && key[5] === SHARD_ROW)
}

function flipped({ value }: StoreRow, random: Random): Uint8Array {
  const other = Buffer.from(value)
  other[random.int(0, other.length - 1)]! ^= 1 << random.int(0, 7)
  return other
}
