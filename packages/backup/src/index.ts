/**
 * Backups of many files: what lies where, what follows on what, and how files are spread over directories of which some may be
 * lost. What is in the files, this room does not know.
 *
 *     takePiece --> a file and a note about it --> chainTo(revision) --> what restores it
 */
export { chainTo, revisionAt, stretchesOf } from './archive.js'
export { hashAtEnd } from './checkFile.js'
export { Folder, SHARE } from './folder.js'
export { flawAtEnd, inventoryOf, piecesIn, type Inventory } from './inventory.js'
export { isFullDue, outdated, removePieces } from './keep.js'
export { takeMakingRoom } from './makeRoom.js'
export { periodOf, retentionOf } from './period.js'
export { fileNameOf, isFileName, type Piece, type RevisionTime } from './piece.js'
export { BackupError, type NewFile, type Place } from './place.js'
export { plainFile, readAt, type ReadableFile } from './readableFile.js'
export type { Code } from './spread/erasure.js'
export { Spread } from './spread/spread.js'
export { SpreadFile } from './spread/spreadFile.js'
export {
  checkCluster,
  takePiece,
  type Begun,
  type Disguise,
  type Fetch,
  type Incoming,
  type Taking,
} from './take.js'
export { firstTime, timesAround, type PickTimes } from './times.js'
