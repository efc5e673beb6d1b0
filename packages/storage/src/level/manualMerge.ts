import { setTimeout as sleep } from 'node:timers/promises'
import type { StoreAnswer, StoreNeed, StoreWrite } from '@kvorum/model'
import type { LevelLogs } from './levelLogs.js'
import type { Database } from './page.js'
import type { Stretch } from './sweeper.js'
import type { TableSet } from './tableSet.js'

export interface BegunMerge {
  /** The log of the new write buffer. */
  readonly log: number
  /** LevelDB reports no errors here. If the merge has failed, so does the next write. */
  readonly merged: Promise<void>
}

const UNUSED_SUFFIX = Buffer.alloc(32)

/** LevelDB rewrites a table of the lowest level only to merge a newer row into it. So a missing row is deleted in each. */
export async function idleDeletes(
  { from, to }: Stretch,
  tables: TableSet | null,
  fetch: (need: StoreNeed) => Promise<StoreAnswer>,
): Promise<StoreWrite[]> {
  const starts = [from, ...(tables?.startsBetween(from, to) ?? [])]
  const gets = starts.map(start => Buffer.concat([start, UNUSED_SUFFIX]))
  const { values } = await fetch({ gets, scans: [] })
  return gets.filter((_, at) => values[at] === null).map(key => ({ key, value: null }))
}

/** Resolves as soon as LevelDB has begun a new write buffer, which shows only by its log file. */
export async function beginMerge(db: Database, logs: LevelLogs, { from, to }: Stretch): Promise<BegunMerge> {
  const newestLog = async (): Promise<number> => (await logs.look()).at(-1)!
  const old = await newestLog()
  const merged = db.compactRange(from, to)
  const ended = merged.then(() => true)
  while ((await newestLog()) === old) if (await Promise.race([ended, sleep(1, false)])) break
  return { log: await newestLog(), merged }
}
