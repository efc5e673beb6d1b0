import type { Revision } from '@kvorum/model'
import { hashAtEnd } from './checkFile.js'
import { whyNotExtend } from './extend.js'
import { flawAtEnd, inventoryOf, type Inventory } from './inventory.js'
import { encodePiece, fileNameOf, noteNameOf, numberOf, type Piece, type RevisionTime } from './piece.js'
import { BackupError, DiskFullError, type NewFile, type Place } from './place.js'
import type { ReadableFile } from './readableFile.js'
import { firstTime } from './times.js'
import { readUnfinished, UNFINISHED, type Unfinished } from './unfinished.js'

/** A file on its way from a cluster. */
export interface Incoming extends Pick<Piece, 'cluster' | 'since' | 'revision' | 'bytes'> {
  /** By this name the cluster knows it for a while, should it have to be sent again; '': it cannot be resumed. */
  readonly file: string
  /** It has everything, and not only changes. */
  readonly whole: boolean
  /** Of the cluster's history at `since` and at `revision`; '': not known. */
  readonly fingerprints: { readonly since: string; readonly revision: string }
  readonly times: readonly RevisionTime[]
  readonly blobs: AsyncIterable<Uint8Array>
  /** Nothing more is read, whether all of it was or not. */
  close(): Promise<void>
}

/** Part of a file that was fetched by an earlier try. */
export interface Begun {
  readonly file: string
  readonly offset: number
}

/** `since`: only the changes after this revision; 0: everything. 'compacted': they are not all there any more. */
export type Fetch = (since: Revision, begun: Begun | null) => Promise<Incoming | 'compacted'>

/** What lies on the disks instead of the file: an encrypted one, say. */
export interface Disguise {
  writer(file: Pick<NewFile, 'write'>): { write(bytes: Uint8Array): Promise<void>; end(): Promise<void> }
  /** Throws where it cannot be read. */
  reader(name: string, file: ReadableFile): Promise<ReadableFile>
  /** What a note, which anybody can read, has in place of a fingerprint: one for each key, the one to write first. */
  seals(fingerprint: string): readonly string[]
}

export interface Taking {
  readonly place: Place
  readonly fetch: Fetch
  /** Everything, also where the changes would do. */
  readonly full: boolean
  /** Null: files lie there as they come. */
  readonly disguise: Disguise | null
  readonly now: () => number
  readonly warn: (problem: string) => void
  readonly told?: (got: number, all: number) => void
}

/** Adds a file to a backup: fetched, written, read again, and only then noted. */
export async function takePiece(taking: Taking): Promise<Piece> {
  const unlock = await taking.place.lock()
  try {
    return await addPiece(taking)
  } finally {
    await unlock()
  }
}

/** The revision after which changes are fetched; 0: everything. */
async function startOf({ place, full, disguise, warn }: Taking, inventory: Inventory): Promise<Revision> {
  const last = inventory.pieces.at(-1)
  if (last?.encrypted === true && disguise === null)
    throw new BackupError(
      `The backup in ${place.name} is encrypted. Add --encryption-key-file, or use another directory.`,
    )
  if (full) return 0
  const problem = await whyNotExtend(place, inventory, disguise, warn)
  if (problem === null) return last?.revision ?? 0
  warn(`${problem} Taking a full backup.`)
  return 0
}

async function addPiece(taking: Taking): Promise<Piece> {
  const { place, now } = taking
  const inventory = await inventoryOf(place, firstTime)
  const last = inventory.pieces.at(-1)
  const number = ((flawAtEnd(inventory) ?? last)?.number ?? 0) + 1
  const since = await startOf(taking, inventory)
  await removeUnnoted(place, number)
  const left = await unfinishedIn(taking, since)
  const askedAt = now()
  const incoming = await fetchOne(taking, since, left)
  const { cluster, revision, bytes, times } = incoming
  const about = { number, kind: incoming.whole ? 'full' : 'changes' } as const
  const name = fileNameOf(about)
  const isResumed = incoming.file === left?.file
  const takenAt = isResumed ? left.takenAt : askedAt
  try {
    checkFits(place, last, incoming)
    checkHistory(taking, last, incoming)
    if (left !== null && !isResumed) await (await place.create(left.name, false)).leave(false)
    await write(taking, { name, file: incoming.file, since, takenAt }, incoming, isResumed)
  } finally {
    await incoming.close()
  }
  const sha256 = await readAgain(taking, name)
  const encrypted = taking.disguise !== null
  const piece: Piece = {
    ...about,
    cluster,
    since: incoming.since,
    revision,
    takenAt,
    bytes,
    sha256,
    encrypted,
    fingerprint: notedAs(taking, incoming.fingerprints.revision)[0] ?? '',
    times,
  }
  await place.writeNote(noteNameOf(piece), encodePiece(piece))
  await place.remove(UNFINISHED)
  return piece
}

async function fetchOne({ fetch }: Taking, since: Revision, left: Left | null): Promise<Incoming> {
  const incoming = await fetch(since, left)
  const other = incoming === 'compacted' ? await fetch(0, null) : incoming
  if (other !== 'compacted') return other
  throw new BackupError('The cluster was compacted during the backup. Try again.')
}

/** Throws BackupError if the last file of a backup is from another cluster. `cluster` is in hexadecimal. */
export function checkCluster(place: Place, last: Piece | undefined, cluster: string): void {
  if (last !== undefined && last.cluster !== cluster)
    throw new BackupError(
      `${place.name} holds a backup of cluster ${last.cluster}, but this is cluster ${cluster}. Use another directory.`,
    )
}

function checkFits(place: Place, last: Piece | undefined, { cluster, revision }: Incoming): void {
  checkCluster(place, last, cluster)
  if (last !== undefined && revision < last.revision)
    throw new BackupError(
      `This member is at revision ${revision}, behind the backup, which ends at ${last.revision}. Use another member, or another directory if the cluster was restored.`,
    )
}

/** A cluster that was recreated or restored with the same flags has the same id, and reaches the same revisions again. */
function checkHistory(taking: Taking, last: Piece | undefined, { whole, fingerprints }: Incoming): void {
  const found = notedAs(taking, fingerprints.since)
  if (whole || !last?.fingerprint || found.length === 0 || found.includes(last.fingerprint)) return
  throw new BackupError(
    `Revision ${last.revision} of this cluster is not the one in ${fileNameOf(last)}: the cluster was restored or recreated since. Use a directory other than ${taking.place.name}.`,
  )
}

const notedAs = ({ disguise }: Taking, fingerprint: string): readonly string[] =>
  fingerprint === '' ? [] : (disguise?.seals(fingerprint) ?? [fingerprint])

/** An interrupted try may have finished its file, but not the note. The next file with this number may have another name. */
async function removeUnnoted(place: Place, number: number): Promise<void> {
  const unfinished = await readUnfinished(place)
  if (unfinished !== null && numberOf(unfinished.name) === number) await place.remove(unfinished.name)
}

type Left = Begun & Pick<Unfinished, 'name' | 'takenAt'>

/** What an interrupted try has left, if the same is fetched again. Encrypted files are begun anew. */
async function unfinishedIn({ place, disguise }: Taking, since: Revision): Promise<Left | null> {
  const unfinished = await readUnfinished(place)
  if (unfinished === null) return null
  const { name, file, takenAt } = unfinished
  const part = await place.create(name, disguise === null && file !== '' && unfinished.since === since)
  await part.leave(part.kept > 0)
  return part.kept === 0 ? null : { name, file, takenAt, offset: part.kept }
}

async function write(
  { place, disguise, told = () => undefined }: Taking,
  unfinished: Unfinished,
  { bytes, blobs }: Incoming,
  isResumed: boolean,
): Promise<void> {
  const file = await place.create(unfinished.name, isResumed)
  const mayGoOn = disguise === null && unfinished.file !== ''
  try {
    await place.writeNote(UNFINISHED, JSON.stringify(mayGoOn ? unfinished : { ...unfinished, file: '' }))
    const writer = disguise?.writer(file) ?? { write: blob => file.write(blob), end: () => Promise.resolve() }
    let got = file.kept
    for await (const blob of blobs) {
      await writer.write(blob)
      got += blob.length
      told(got, bytes)
    }
    if (got !== bytes) throw new BackupError(`Only ${got} of ${bytes} bytes have arrived.`)
    await writer.end()
    await file.finish()
  } catch (error) {
    await file.leave(mayGoOn && !(error instanceof DiskFullError))
    throw error
  }
}

/** What the disks have counts, and not what was meant to be there. */
async function readAgain({ place, disguise }: Taking, name: string): Promise<string> {
  const stored = await place.open(name)
  try {
    const hash = await hashAtEnd((await disguise?.reader(name, stored)) ?? stored)
    if (hash !== null) return hash
  } finally {
    await stored.close()
  }
  await place.remove(name)
  throw new BackupError(`${name} was damaged while it was being copied to ${place.name}. Try again.`)
}
