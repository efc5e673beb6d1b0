import { open, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { ByteReader, MalformedError } from '@kvorum/model'
import { levelRecords } from './records.js'

/** What LevelDB calls its files. */
const LOG = /^(\d+)\.log$/

/** Numbers of the logs that are there, oldest first. */
export async function logNumbers(location: string): Promise<number[]> {
  const names = await readdir(location)
  return names
    .flatMap(name => LOG.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b)
}

export const logPath = (location: string, number: number): string =>
  join(location, `${String(number).padStart(6, '0')}.log`)

/** The oldest log that LevelDB still needs, by its manifest. Null: there is no manifest that can be read. */
export async function oldestNeededLog(location: string): Promise<number | null> {
  return (await manifestFields(location)).findLast(({ field }) => field === LOG_NUMBER)?.numbers[0] ?? null
}

/** Names of the tables that belong to the store. Others are half written, or about to be removed. */
export async function liveTables(location: string): Promise<string[]> {
  const tables = new Set<number>()
  for (const { field, numbers } of await manifestFields(location)) {
    if (field === TABLE_ADDED) tables.add(numbers[1]!)
    if (field === TABLE_REMOVED) tables.delete(numbers[1]!)
  }
  return [...tables].map(number => `${String(number).padStart(6, '0')}.ldb`)
}

/** Of all its changes, in their order; none where it cannot be read. */
async function manifestFields(location: string): Promise<Field[]> {
  const found = await readManifest(location)
  if (found === null) return []
  try {
    return [...levelRecords(found.manifest)].flatMap(({ payload }) => [...fieldsIn(payload)])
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
}

function* fieldsIn(change: Uint8Array): Generator<Field, void, undefined> {
  const input = new ByteReader(change)
  while (input.remaining > 0) {
    const field = input.varint()
    const parts = FIELDS[field]
    if (parts === undefined) throw new MalformedError(`unknown manifest field ${field}`)
    const numbers: number[] = []
    for (const part of parts) {
      if (part === 'text') input.bytes()
      else numbers.push(input.varint())
    }
    yield { field, numbers }
  }
}

export const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT'

/** Durably: nothing of what is cut off comes back. */
export async function cutFile(path: string, bytes: number): Promise<void> {
  const handle = await open(path, 'r+')
  try {
    await handle.truncate(bytes)
    await handle.sync()
  } finally {
    await handle.close()
  }
}
