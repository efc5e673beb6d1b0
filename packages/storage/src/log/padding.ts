import type { DiskOp } from '../disk.js'
import type { LogState } from './state.js'

/**
 * A write that grows a file has to sync the file's length as well, which is one more trip to the disk. So after a run of
 * small batches the log writes zeros ahead, and later batches overwrite them.
 *
 * Only the newest segment may end in zeros: in any other they would mean lost records. Padding is truncated when the log
 * goes idle, before a new segment is created, and at startup. Releases without padding take it for an incomplete last batch.
 */
export interface Padding {
  readonly file: string
  /** Where the records end. */
  readonly from: number
  /** Where the file ends. */
  readonly to: number
}

/** Zeros are only worth writing if at least this many batches fit into them. */
const BATCHES_MIN = 8

export const isSmall = ({ options }: LogState, batchBytes: number): boolean =>
  batchBytes * BATCHES_MIN <= options.paddingBytes

/** How many zeros to write after a batch that goes into the current segment at `offset`. */
export function zerosAfter(log: LogState, offset: number, batchBytes: number): number {
  const { paddingBytes, padAfterBatches, segmentBytes } = log.options
  const end = offset + batchBytes
  const fits = log.padding !== null && end <= log.padding.to
  if (fits || log.smallBatches < padAfterBatches || !isSmall(log, batchBytes)) return 0
  return Math.max(0, Math.min(paddingBytes, segmentBytes - end))
}

/** What is left when the records of the current segment reach `from`, and `zeros` were written after them. */
export function paddingLeft(log: LogState, file: string, from: number, zeros: number): Padding | null {
  const to = Math.max(from + zeros, log.padding?.to ?? 0)
  return to > from ? { file, from, to } : null
}

export const removePadding = (padding: Padding | null): DiskOp[] =>
  padding === null
    ? []
    : [
        { kind: 'truncate', file: padding.file, length: padding.from },
        { kind: 'sync', file: padding.file },
      ]
