import type { ByteReader, ByteWriter } from './codec.js'
import { groupId, type Epoch, type GroupId, type Index, type Revision, type Term } from './ids.js'
import type { KeyRange } from './range.js'
import { readRange, writeRange } from './rangeCodec.js'

/** The entries of a merge in the logs of shards, in their order (docs/decisions/0031-merges.md). */
export type MergeCommand =
  /** The right shard takes no more writes, if it is compacted exactly as far as the left one. */
  | { readonly kind: 'freeze'; readonly compacted: Revision }
  | AbsorbCommand
  /** In the home: sessions that were lent to a part of `range` are now in all of it. */
  | { readonly kind: 'widenSessions'; readonly range: KeyRange }

/** The left shard takes over the keys of the frozen one. */
export interface AbsorbCommand {
  readonly kind: 'absorb'
  readonly right: GroupId
  /** Of the merged shard. */
  readonly epoch: Epoch
  /** A committed entry of the right shard's log. A replica that has it can apply the freeze without a leader. */
  readonly frozenBy: { readonly index: Index; readonly term: Term }
}

export function writeMergeCommand(out: ByteWriter, command: MergeCommand): void {
  if (command.kind === 'freeze') out.varint(command.compacted)
  else if (command.kind === 'widenSessions') writeRange(out, command.range)
  else
    out
      .varint(command.right)
      .varint(command.epoch)
      .varint(command.frozenBy.index)
      .varint(command.frozenBy.term)
}

export function readMergeCommand(kind: MergeCommand['kind'], input: ByteReader): MergeCommand {
  if (kind === 'freeze') return { kind, compacted: input.varint() }
  if (kind === 'widenSessions') return { kind, range: readRange(input) }
  const right = groupId(input.varint())
  return { kind, right, epoch: input.varint(), frozenBy: { index: input.varint(), term: input.varint() } }
}
