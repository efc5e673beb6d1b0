import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ByteReader, MalformedError } from '@kvorum/model'
import { isMissing } from './files.js'
import { levelRecords } from './records.js'
import { untagged, type KeyString } from './tableFormat.js'

/** What LevelDB's manifest, the list of changes to its files, says about a table. */
export interface ListedTable {
  readonly name: string
  readonly level: number
  readonly size: number
  readonly first: KeyString
  readonly last: KeyString
}

/** The oldest log that LevelDB still needs, by its manifest. Null: there is no manifest that can be read. */
export async function oldestNeededLog(location: string): Promise<number | null> {
  return oldestLogIn(await manifestFields(location))
}

export const oldestLogIn = (fields: readonly Field[]): number | null =>
  fields.findLast(({ field }) => field === LOG_NUMBER)?.numbers[0] ?? null

/** The tables that belong to the store, by their numbers. Others are half written, or about to be removed. */
export async function liveTables(location: string): Promise<ReadonlyMap<number, ListedTable>> {
  const tables = new Map<number, ListedTable>()
  updateTables(tables, await manifestFields(location))
  return tables
}

/** The tables that each change has added, by level and key. The first change lists all that the store had when it was opened. */
export async function listedTables(location: string): Promise<ListedTable[][]> {
  return (await manifestChanges(location)).map(fields => {
    const added = new Map<number, ListedTable>()
    updateTables(added, fields)
    return [...added.values()]
  })
}

export function updateTables(tables: Map<number, ListedTable>, fields: Iterable<Field>): void {
  for (const { field, numbers, texts } of fields) {
    if (field === TABLE_REMOVED) tables.delete(numbers[1]!)
    if (field !== TABLE_ADDED) continue
    const name = `${String(numbers[1]).padStart(6, '0')}.ldb`
    tables.set(numbers[1]!, {
      name,
      level: numbers[0]!,
      size: numbers[2]!,
      first: untagged(texts[0]!),
      last: untagged(texts[1]!),
    })
  }
}

const manifestFields = async (location: string): Promise<Field[]> => (await manifestChanges(location)).flat()

/** In their order; none where it cannot be read. */
async function manifestChanges(location: string): Promise<Field[][]> {
  const found = await readManifest(location)
  if (found === null) return []
  try {
    return [...levelRecords(found.manifest)].map(({ payload }) => [...fieldsIn(payload)])
  } catch (error) {
    if (error instanceof MalformedError) return []
    throw error
  }
}

/** Null: there is none. */
export async function readManifest(
  location: string,
): Promise<{ readonly path: string; readonly manifest: Buffer } | null> {
  try {
    const name = (await readFile(join(location, 'CURRENT'), 'utf8')).trim()
    if (!/^MANIFEST-\d+$/.test(name)) return null
    const path = join(location, name)
    return { path, manifest: await readFile(path) }
  } catch (error) {
    if (isMissing(error)) return null
    throw error
  }
}

/** The fields of a change to LevelDB's list of files, by their numbers. */
const LOG_NUMBER = 2
const TABLE_REMOVED = 6
const TABLE_ADDED = 7
const FIELDS: Readonly<Record<number, readonly ('number' | 'text')[]>> = {
  1: ['text'],
  [LOG_NUMBER]: ['number'],
  3: ['number'],
  4: ['number'],
  5: ['number', 'text'],
  [TABLE_REMOVED]: ['number', 'number'],
  [TABLE_ADDED]: ['number', 'number', 'number', 'text', 'text'],
  9: ['number'],
}

interface Field {
  readonly field: number
  readonly numbers: readonly number[]
  readonly texts: readonly Uint8Array[]
}

export function* fieldsIn(change: Uint8Array): Generator<Field, void, undefined> {
  const input = new ByteReader(change)
  while (input.remaining > 0) {
    const field = input.varint()
    const parts = FIELDS[field]
    if (parts === undefined) throw new MalformedError(`unknown manifest field ${field}`)
    const numbers: number[] = []
    const texts: Uint8Array[] = []
    for (const part of parts) {
      if (part === 'text') texts.push(input.bytes())
      else numbers.push(input.varint())
    }
    yield { field, numbers, texts }
  }
}
