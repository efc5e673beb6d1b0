import { setTimeout as pause } from 'node:timers/promises'
import { findDamagedTable } from '@kvorum/storage'
import type { Logger } from '../logging.js'

const FIRST_AFTER_MS = 300_000
const EVERY_MS = 3_600_000

/**
 * Verifies the tables of an open state store from time to time. Resolves to the damage, or to null once it is aborted.
 *
 * Neither this nor the checks on reads cover damage in the machine's memory, a block that another program overwrites within ten
 * seconds of its check, or a crash in the second after LevelDB has merged a damaged table. Only comparing the members finds those.
 */
export async function scrub(state: string, logger: Logger, signal: AbortSignal): Promise<string | null> {
  for (let wait = FIRST_AFTER_MS; !signal.aborted; wait = EVERY_MS) {
    try {
      await pause(wait, undefined, { signal, ref: false })
      const damage = await findDamagedTable(state, signal)
      if (damage !== null && !signal.aborted) return damage.message
    } catch (error) {
      if (!signal.aborted)
        logger.warn({ problem: String(error) }, 'The files of the state store could not be verified')
    }
  }
  return null
}
