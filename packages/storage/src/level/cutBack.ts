import { copyFile, readFile, rename, unlink } from 'node:fs/promises'
import { EngineError } from '../engine.js'
import { syncDirectory } from '../syncDirectory.js'
import { MARK_KEY, decodeMark, type Mark } from './mark.js'
import { cutFile, isMissing, logNumbers, logPath } from './files.js'
import { findGap, type Gap, type LoggedBatch } from './gap.js'
import { oldestNeededLog } from './manifest.js'
import { levelRecords } from './records.js'

/** What a state store lost when its machine stopped: these writes were behind a gap, and are not replayed. */
export interface CutBatches {
  readonly batches: number
  readonly bytes: number
  /** The pieces are still beside the store, because nothing proves that the write-ahead log has all of them. */
  readonly kept: boolean
}

interface LogFile {
  readonly number: number
  readonly bytes: number
  readonly batches: readonly (LoggedBatch & { readonly end: number })[]
}

/** Pieces that are kept get this ending, which LevelDB leaves alone. */
const KEPT = '.cut'

/**
 * Done before LevelDB opens a store, because it would replay what lies behind a gap. Only finished logs have gaps, and their
 * numbers are never used again; so nothing happens to a store that another process uses, and what was cut once stays so.
 */
export async function cutBack(location: string): Promise<CutBatches | null> {
  for (;;) {
    const oldest = await oldestNeededLog(location)
    if (oldest === null) return null
    const logs = await readLogs(location, oldest)
    const gap = findGap(logs)
    const isStale = hasUnlistedOpening(logs)
    if (gap === null && !isStale) return null
    // Where another process uses the store, a log may have gone since, which leaves what looks like a gap. The manifest says so.
    if ((await oldestNeededLog(location)) !== oldest) continue
    if (gap !== null && !isStale) return cutAt(location, logs, gap)
    throw new EngineError('corrupt', `The state store ${location} is damaged: its manifest is out of date.`)
  }
}

/**
 * Opening a store moves its logs into tables and lists them in a new manifest, which is durable before a second batch is written.
 * If the manifest still needs a log from before that, it is an older one, and LevelDB would skip those tables.
 */
function hasUnlistedOpening(logs: readonly LogFile[]): boolean {
  return logs.slice(1).some(({ batches: [opening, second] }, before) => {
    if (opening?.mark?.opens !== true || second === undefined) return false
    const last = logs[before]!.batches.at(-1)
    return last === undefined || last.first + last.count !== opening.first
  })
}

async function cutAt(location: string, logs: readonly LogFile[], gap: Gap): Promise<CutBatches> {
  const torn = logs[gap.log]!
  const later = logs.slice(gap.log + 1).filter(({ bytes }) => bytes > 0)
  const kept = torn.batches[gap.batch]!.mark === null
  // From the end on: whatever moment this stops at, the gap is still seen.
  for (const { number } of later.toReversed()) {
    const path = logPath(location, number)
    await (kept ? rename(path, path + KEPT) : unlink(path))
    await syncDirectory(location)
  }
  const keep = torn.batches[gap.batch - 1]?.end ?? 0
  const path = logPath(location, torn.number)
  if (kept) await copyFile(path, path + KEPT)
  await cutFile(path, keep)
  const cut = [torn.batches.slice(gap.batch), ...later.map(({ batches }) => batches)].flat()
  const bytes = [torn, ...later].reduce((sum, log) => sum + log.bytes, -keep)
  return { batches: cut.length, bytes, kept }
}

async function readLogs(location: string, oldest: number): Promise<LogFile[]> {
  const numbers = (await logNumbers(location)).filter(number => number >= oldest)
  if (numbers.length > 0 && numbers[0] !== oldest) numbers.unshift(oldest)
  return Promise.all(numbers.map(number => readLog(logPath(location, number), number)))
}

async function readLog(path: string, number: number): Promise<LogFile> {
  const file = await readFile(path).catch((error: unknown) => {
    if (isMissing(error)) return Buffer.of()
    throw error
  })
  const batches: LogFile['batches'][number][] = []
  for (const { start, end, payload } of levelRecords(file)) {
    if (payload.length >= BATCH_HEADER_BYTES) batches.push({ at: start, end, ...readBatch(payload) })
  }
  return { number, bytes: file.length, batches }
}

/**
 * A batch as LevelDB logs it, little-endian:
 *
 *     number of its first write (8)  writes (4)  then per write: 1: put  length, key  length, value
 */
const BATCH_HEADER_BYTES = 12
const PUT = 1
const MARK_START = Buffer.concat([Buffer.of(PUT, MARK_KEY.length), MARK_KEY])

function readBatch(payload: Uint8Array): Pick<LoggedBatch, 'first' | 'count' | 'mark'> {
  const view = Buffer.from(payload.buffer, payload.byteOffset, payload.length)
  return {
    first: Number(view.readBigUInt64LE(0)),
    count: view.readUInt32LE(8),
    mark: markIn(view.subarray(BATCH_HEADER_BYTES)),
  }
}

function markIn(writes: Buffer): Mark | null {
  const valueAt = MARK_START.length
  if (writes.length <= valueAt || !writes.subarray(0, valueAt).equals(MARK_START)) return null
  return decodeMark(writes.subarray(valueAt + 1, valueAt + 1 + writes[valueAt]!))
}
