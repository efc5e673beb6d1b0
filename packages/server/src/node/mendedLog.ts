import { crc32 } from 'node:zlib'
import type { BootIdentity } from '@kvorum/model'
import { mendLogs, type DamagedLog, type PersistOrder } from '@kvorum/node'
import { FileDisk, openLog, type StateEngine, type OpenedLog, type RecoverOptions } from '@kvorum/storage'
import type { Logger } from '../logging.js'
import { appendWithReserve } from './startRoom.js'
import { isDamage } from './stateStore.js'

export interface FoundLog {
  readonly disk: FileDisk
  readonly opened: OpenedLog
}

export interface LogPlace {
  readonly directory: string
  readonly engine: StateEngine
  readonly logger: Logger
}

/** Whether the state store may lack rows without a trace: nothing proves that the last start of this directory wrote it. */
export const isInDoubt = ({ found }: StateEngine, last: BootIdentity | null): boolean =>
  last === null || found.lastStart !== last.boot

/** The log as it was found, or mended: what damage took of it, and the state store has applied, is missed by nobody. */
export async function mended(
  found: FoundLog,
  options: RecoverOptions,
  { directory, engine, logger }: LogPlace,
): Promise<FoundLog> {
  const { opened } = found
  if (opened.kind !== 'recovered') return found
  // A store that may have lost rows does not prove what it has.
  if (isInDoubt(engine, opened.recovered.boot)) return found
  const groups = await mendingOf(opened.recovered, engine)
  if (groups.length === 0) return found
  // What was read may be on no disk yet: whoever wrote it may only have been killed.
  await engine.batch([], { sync: true })
  const written = await appendWithReserve(opened.store, { groups })
  await opened.store.close()
  if (written === 'written')
    for (const { group, persist } of groups)
      logger.warn(
        { group, index: persist.reset!.base.index },
        'log entries are damaged, but already applied, so nothing is lost',
      )
  // Read once more: the table of recovery judges the log as it is now.
  const disk = new FileDisk(directory)
  try {
    return { disk, opened: await openLog(disk, null, options) }
  } catch (error) {
    await disk.close()
    throw error
  }
}

async function mendingOf(log: DamagedLog, engine: StateEngine): Promise<PersistOrder['groups']> {
  const step = mendLogs(log, (bytes, seed) => crc32(bytes, seed))
  try {
    let state = step.next()
    while (state.done !== true) state = step.next(await engine.fetch(state.value))
    return state.value
  } catch (error) {
    // Both are damaged: the store proves nothing.
    if (isDamage(error)) return []
    throw error
  }
}
