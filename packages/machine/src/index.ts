/**
 * The replicated state machine of a data shard. Deterministic and without I/O: work that must know something
 * of the store stops there, and the owner resumes it with the answer.
 *
 *     committed entries --> applyCommand --> writes into the overlay --> owner flushes layers to the store
 *                              |   ^
 *                     StoreNeed|   |StoreAnswer           readRange, readTxn, readHistory, hashKv
 *                              v   |                         the same, on a frozen Reader
 *                         store (rows: docs/state-rows.md)
 *
 * The record `Machine` holds positions and leases; keys and values are only in the rows.
 */
export { CorruptRecordError } from './rows/corrupt.js'
export {
  createOverlay,
  type Overlay,
  keysSnapshot,
  overlayBytes,
  overlayDrop,
  overlayFreeze,
  overlayGet,
  overlayPut,
  overlaySnapshot,
  type OverlaySnapshot,
} from './rows/overlay.js'
export { GROUP_ROW_KINDS, groupKey, leaseKey, ROW_TABLES, TABLES, userKeyOf } from './rows/rowKeys.js'
export { nextSlice } from './rows/slices.js'
export { sortInSteps } from './rows/sortInSteps.js'
export { stopRows } from './rows/stopRows.js'
export { NEED_ROOM, NO_NEED, runStep, type Step } from './rows/step.js'
export type { Prefetched } from './rows/view.js'

export {
  createMachine,
  type Lease,
  type LongCommandBound,
  type Machine,
  type MachineOptions,
  type Purge,
} from './state/machine.js'
export { createOperationCounts, type OperationCounts } from './state/operationCounts.js'
export { guardRefusal, mayBeRefused, spaceWanted, versionCharge } from './state/quota.js'
export { claim, toKeep, type Claim } from './state/sessions.js'

export { hashOf } from './rows/rowBytes.js'
export { hashKv, type KvHash } from './reads/hash.js'
export { type History, type HistoryLimits, type HistoryOptions, readHistory } from './reads/history.js'
export { measureShard, type Measured } from './reads/measure.js'
export { joinEvents, type MergedHistory, mergeHistories } from './reads/mergeHistories.js'
export { mergePages, mergeRanges, mergeRangesInSteps, partOfRange } from './reads/mergeRanges.js'
export { hasLine } from './reads/readLine.js'
export { readNow, readStored } from './reads/readNow.js'
export { readPage, readRange, readTogether, type ReadReply } from './reads/read.js'
export { createReader, type Reader } from './reads/reader.js'
export { readShardRows } from './reads/shardRows.js'
export {
  type Changes,
  loadOldVersions,
  nextChanges,
  nextOldVersions,
  type NumberedChange,
  openChanges,
  openOldVersions,
  type OldVersion,
  type OldVersions,
} from './reads/versions.js'

export { leaseKeys } from './leases/attachments.js'
export { readLease } from './state/groupRows.js'
export { attachedLocks, isAttachedElsewhere, isHome, isKnown } from './leases/leaseEnd.js'

export { checkCommand, checkOp, type OpLimits } from './transactions/checkOp.js'
export { hasDuplicateKey } from './transactions/duplicateKey.js'
export { ownsCommand, ownsOp } from './transactions/ownership.js'
export { readTxn } from './transactions/readTxn.js'
export { chooseBranches, judgeOp, refusalOf } from './transactions/transactionJudgement.js'
export { joinAnswers, plainAnswers, planBranches, readPart } from './transactions/transactionPart.js'

export {
  type Applied,
  applyCommand,
  applyConfig,
  applyNoop,
  applyRevisions,
  type CommittedEntry,
  isLong,
  showCommand,
  workCommand,
  type Worked,
  foundConfig,
  foundPositions,
  foundRevisions,
} from './apply/apply.js'
export { putAtOnce } from './apply/plainPut.js'
export { keepingRows, keepRows, notInMemory, prefetch, prefetchPut } from './apply/prefetch.js'
export {
  applySplit,
  isSplit,
  SPLIT_BASE,
  type SplitApplied,
  type SplitAt,
  type SplitOwner,
  isCounted,
} from './apply/split.js'
export {
  type TransactionEntry,
  type TransactionTask,
  workTransaction,
  workTransactionAtOnce,
} from './apply/transactionEntry.js'

export {
  compactPhysically,
  hasPhysicalCompaction,
  hasRowsToRemove,
  isAllCounted,
  reclaimable,
} from './replica/compaction.js'
export { countAhead } from './replica/countAhead.js'
export { expectNoRows } from './replica/leftovers.js'
export { loadMachine } from './replica/load.js'
export {
  beginRestore,
  finishRestore,
  moveRestored,
  type Restore,
  restoreChanges,
  type RestoredAt,
  type RestoreOptions,
  type RestoreProblem,
} from './replica/restore.js'
export { readRetired, retiredKey, retiredRow, unmarkRetired, type RetiredMark } from './replica/retired.js'
export {
  beginInstall,
  checkRow,
  clearScans,
  pageRowsOf,
  finishInstall,
  inAnySnapshot,
  inSnapshot,
  type ShardRows,
  snapshotScans,
} from './replica/snapshot.js'
export { beginWalk, isWalked, plainWalk, type ShardWalk, walkOn } from './replica/shardWalk.js'
export { storedGroups } from './replica/storedGroups.js'
export { expectWholeHistory } from './replica/wholeHistory.js'
export { applyAbsorb, applyRefused, applyWiden, leasesToWiden } from './apply/merge.js'
export { leavesOf } from './transactions/txn.js'
