import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextRound } from 'node:timers/promises'
import { MalformedError } from '@kvorum/model'
import { EngineError } from '../engine.js'
import { isMissing } from './files.js'
import { liveTables } from './manifest.js'
import { blocksIn, SLICE_BLOCKS, verifyBlock, verifyIndexes, type TableBytes } from './tableFormat.js'

/** Reads all tables of a store, which may be open. Null: none is damaged, of those read before it was aborted. */
export async function findDamagedTable(location: string, signal?: AbortSignal): Promise<EngineError | null> {
  for (const { name } of (await liveTables(location)).values()) {
    if (signal?.aborted === true) break
    try {
      await verifyTable(await readFile(join(location, name)))
    } catch (error) {
      // It has been merged meanwhile, or LevelDB will miss it itself.
      if (!isMissing(error)) return damageTo(name, error)
    }
  }
  return null
}

/** What an error in verifying a table says about it. Throws those that say nothing. */
export function damageTo(name: string, error: unknown): EngineError {
  if (!(error instanceof MalformedError) && (error as NodeJS.ErrnoException).code !== 'EIO') throw error
  return new EngineError('corrupt', `${name}: ${(error as Error).message}`)
}

async function verifyTable(file: Buffer): Promise<void> {
  const table: TableBytes = {
    size: file.length,
    read: (start, length) => file.subarray(start, start + length),
  }
  for (const [count, block] of blocksIn(verifyIndexes(table)).entries()) {
    verifyBlock(table, block)
    if ((count + 1) % SLICE_BLOCKS === 0) await nextRound()
  }
}
