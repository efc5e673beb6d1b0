import { join } from 'node:path'
import {
  ALL_KEYS,
  isAllKeys,
  assert,
  HeldStateLost,
  type HeldState,
  type NodeId,
  type Revision,
  type StoreAnswer,
  type StoreNeed,
} from '@kvorum/model'
import {
  createOverlay,
  createReader,
  type Machine,
  nextOldVersions,
  openOldVersions,
  overlaySnapshot,
} from '@kvorum/machine'
import { compareVersions, loadMetaState, toldVersion, type MetaState } from '@kvorum/placement'
import { codec, encodePair } from '@kvorum/protocol'
import { addEntry, closeBucket, openBucket } from '@kvorum/storage'
import { alarmEntries } from './alarmBucket.js'
import { authEntries, type BucketEntry, roleEntries, userEntries } from './authBuckets.js'
import { changesOf } from './changeOrder.js'
import { EndedLeases } from './endedLeases.js'
import {
  BUCKETS,
  CHANGE_BUCKETS,
  CHANGES,
  type BucketName,
  encodeCount,
  encodeRevisionKey,
  leaseKeyOf,
  META_KEYS,
  type RevisionKey,
} from './etcdBuckets.js'
import { fingerprintAt } from './fingerprint.js'
import { RECOVERY_KEY, type RecoveryRecord } from './recoveryRecord.js'
import { SnapshotFile } from './snapshotFile.js'
import { loadEach, openShards, runOn, type OpenShard, type ShardReader } from './shardSources.js'
import { VersionOrder } from './versionOrder.js'

/** What a file can restore: any revision from the oldest to the newest. */
export interface BuiltSnapshot {
  readonly file: SnapshotFile
  readonly oldest: Revision
  readonly revision: Revision
  /** It has everything, and not only changes. */
  readonly whole: boolean
  /** Of the history at `oldest` and at `revision`; '': that revision is compacted. */
  readonly fingerprints: { readonly since: string; readonly revision: string }
}

export interface BuildPlan {
  /** What lies there for a moment is not to be read by others. */
  readonly encrypted?: boolean
  /** Of the keys, only what was changed after this revision; 0: everything. */
  readonly since?: Revision
  /** Of a file that is made from what is left of a cluster. */
  readonly recovery?: RecoveryRecord
}

/** The changes since then are not all there any more. */
export class CompactedError extends Error {
  override readonly name = 'CompactedError'
  readonly compactRevision: Revision

  constructor(compactRevision: Revision) {
    super(`compacted up to revision ${compactRevision}`)
    this.compactRevision = compactRevision
  }
}

/**
 * Makes a file in etcd's format of all that a node knows at one moment:
 *
 *     held state --> buckets in the order of their names --> pages --> a nameless file in `directory`
 *
 * Changes since a revision stand in a bucket `changes` instead of `key`, so that nobody takes them for all there is.
 *
 * Rows come in pages and leave in pages; nothing grows with the number of keys but the list of leases, which
 * the node holds in memory anyway, the names of keys whose lease has ended since, and the files.
 */
export async function buildSnapshot(
  held: HeldState,
  directory: string,
  signal: AbortSignal,
  plan: BuildPlan = {},
): Promise<BuiltSnapshot> {
  const run = runOn(need => held.fetch(need), signal)
  const meta = await run(loadMeta())
  const shards = await openShards(held, meta, run, signal)
  checkHeld(shards, held.revision)
  return buildFromShards(
    { meta, shards, revision: held.revision, areApart: held.shards !== undefined },
    directory,
    plan,
  )
}

/** The revision is chosen before the rows are read, and the shards go on in between. */
function checkHeld(shards: readonly OpenShard[], revision: Revision | null): void {
  if (revision !== null && shards.some(({ machine }) => machine.compactRevision > revision))
    throw new HeldStateLost(`revision ${revision} was compacted meanwhile`)
  if (revision === null && shards.some(({ machine }) => !isAllKeys(machine.range)))
    throw new HeldStateLost('the only shard was split meanwhile')
}

interface OpenState extends Pick<HeldState, 'revision'> {
  readonly meta: MetaState
  /** In the order of their keys. */
  readonly shards: readonly OpenShard[]
  /** Their rows are not all in one store. */
  readonly areApart: boolean
}

export async function buildFromShards(
  state: OpenState,
  directory: string,
  { encrypted = false, since = 0, recovery }: BuildPlan,
): Promise<BuiltSnapshot> {
  const one = asOne(state)
  const ended = state.revision === null ? null : new EndedLeases(one.machine.leases)
  const source: Source = { meta: state.meta, ...one, directory, encrypted, since, recovery, ended }
  const { compactRevision } = source.machine
  if (since > 0 && since < compactRevision) throw new CompactedError(compactRevision)
  const file = await SnapshotFile.create(join(directory, 'database'), encrypted)
  try {
    for (const name of since > 0 ? CHANGE_BUCKETS : BUCKETS) {
      openBucket(file.writer, Buffer.from(name))
      await (FILLED[name] ?? leaveEmpty)(file, source)
      closeBucket(file.writer)
      await file.drain()
    }
    await file.finish()
    const whole = since === 0
    const fingerprints = {
      since: await fingerprintOf(source, since),
      revision: await fingerprintOf(source, source.revision),
    }
    return { file, oldest: whole ? compactRevision : since, revision: source.revision, whole, fingerprints }
  } catch (error) {
    await file.close()
    throw error
  }
}

/**
 * The shards as if they were one. Where all are here, their rows lie among each other in the order that the file has, and
 * they are read as one; otherwise each by itself. What was written above the revision at which they are held is left out,
 * since not every shard need have all of it.
 */
function asOne({ shards, revision, areApart }: OpenState): Pick<Source, 'machine' | 'revision' | 'shards'> {
  const [first] = shards
  assert(first !== undefined, () => 'the held state has a shard')
  // The only shard on the map may have been split a moment ago.
  if (shards.length === 1 && !areApart && isAllKeys(first.machine.range))
    return { machine: first.machine, revision: revision ?? first.machine.revision, shards }
  assert(revision !== null, () => 'several shards are held at one revision')
  const machines = shards.map(({ machine }) => machine)
  const machine: Machine = {
    ...first.machine,
    range: ALL_KEYS,
    compactRevision: Math.max(...machines.map(({ compactRevision }) => compactRevision)),
    leases: new Map(machines.flatMap(({ leases }) => [...leases])),
  }
  return { machine, revision, shards: areApart ? shards : [{ machine, run: first.run }] }
}

interface Source {
  readonly meta: MetaState
  readonly machine: Machine
  /** What to read rows of, in the order of the keys. */
  readonly shards: readonly OpenShard[]
  /** Up to here, inclusive. */
  readonly revision: Revision
  readonly directory: string
  /** What lies there for a moment cannot be read by others. */
  readonly encrypted: boolean
  /** Changes up to here, inclusive, are left out. */
  readonly since: Revision
  readonly recovery: RecoveryRecord | undefined
  /** Null: keys and leases are of the same moment. */
  readonly ended: EndedLeases | null
}

const FIRST_STORAGE_VERSION = '3.6.0'

type Fill = (file: SnapshotFile, source: Source) => Promise<void> | void

const leaveEmpty: Fill = () => undefined

const FILLED: Partial<Readonly<Record<BucketName | typeof CHANGES, Fill>>> = {
  alarm: (file, { meta }) => addAll(file, alarmEntries(meta.alarms)),
  auth: (file, { meta }) => addAll(file, authEntries(meta.auth)),
  authRoles: (file, { meta }) => addAll(file, roleEntries(meta.auth)),
  authUsers: (file, { meta }) => addAll(file, userEntries(meta.auth)),
  [CHANGES]: fillChanges,
  cluster: ({ writer }, { meta, recovery }) => {
    const version = toldVersion(meta)
    if (version !== '') addEntry(writer, Buffer.from('clusterVersion'), Buffer.from(version))
    if (recovery !== undefined)
      addEntry(writer, Buffer.from(RECOVERY_KEY), Buffer.from(JSON.stringify(recovery, null, 2)))
  },
  key: fillKeys,
  lease: fillLeases,
  members: fillMembers,
  meta: ({ writer }, { machine, meta }) => {
    const { applied, appliedTerm, compactRevision } = machine
    const compacted = encodeRevisionKey({ revision: compactRevision, sub: 0, tombstone: false })
    addEntry(writer, Buffer.from(META_KEYS.consistentIndex), encodeCount(applied))
    if (compactRevision > 0) {
      addEntry(writer, Buffer.from(META_KEYS.finishedCompaction), compacted)
      addEntry(writer, Buffer.from(META_KEYS.scheduledCompaction), compacted)
    }
    const version = toldVersion(meta)
    // Before 3.6 there was no such entry; during a downgrade the file is one of the older version.
    if (compareVersions(version, FIRST_STORAGE_VERSION) >= 0)
      addEntry(writer, Buffer.from(META_KEYS.storageVersion), Buffer.from(version))
    addEntry(writer, Buffer.from(META_KEYS.term), encodeCount(appliedTerm))
  },
}

function addAll({ writer }: SnapshotFile, entries: readonly BucketEntry[]): void {
  for (const [key, value] of entries) addEntry(writer, key, value)
}

function* loadMeta(): Generator<StoreNeed, MetaState, StoreAnswer> {
  const meta = yield* loadMetaState()
  assert(meta !== null, () => 'the held state has a row of the meta group')
  return meta
}

const KEY_VALUE = codec('mvccpb.KeyValue')

async function fillKeys(file: SnapshotFile, source: Source): Promise<void> {
  const readers = readersOf(source)
  await addChanges(file, source, readers, await fillOldVersions(file, source, readers))
}

function fillChanges(file: SnapshotFile, source: Source): Promise<void> {
  return addChanges(file, source, readersOf(source), source.since)
}

const fingerprintOf = async (source: Source, revision: Revision): Promise<string> =>
  revision > source.machine.compactRevision ? fingerprintAt(readersOf(source), revision) : ''

function readersOf({ shards, revision, machine: { compactRevision } }: Source): readonly ShardReader[] {
  return shards.map(({ machine, run, upTo = revision }) => ({
    reader: createReader(
      { ...machine, compactRevision },
      overlaySnapshot(createOverlay()),
      Math.min(revision, Math.max(upTo, compactRevision)),
    ),
    run,
  }))
}

/** `last`: the newest revision that is there already. */
async function addChanges(
  file: SnapshotFile,
  { revision, since, ended, machine: { compactRevision } }: Source,
  readers: readonly ShardReader[],
  last: Revision,
): Promise<void> {
  for await (const page of changesOf(readers, since)) {
    for (const { revision: at, sub, kind, kv } of page) {
      const tombstone = kind === 'delete'
      const value = tombstone ? KEY_VALUE.encode({ key: kv.key }) : encodePair(kv)
      last = addVersion(file, { revision: at, sub, tombstone }, value)
      ended?.note(kv)
    }
    await file.drain()
  }
  // etcd takes its revision from here; so do its own tools where they raise it without a change.
  if (revision > Math.max(last, compactRevision) && revision > 1)
    addVersion(file, { revision, sub: 0, tombstone: false }, Buffer.alloc(0))
}

function addVersion(file: SnapshotFile, at: RevisionKey, value: Uint8Array): number {
  addEntry(file.writer, encodeRevisionKey(at), value)
  return at.revision
}

/** Those from before the compact revision, in the order in which they were written. */
async function fillOldVersions(
  file: SnapshotFile,
  source: Source,
  readers: readonly ShardReader[],
): Promise<number> {
  if (source.machine.compactRevision === 0) return 0
  const order = await VersionOrder.create(join(source.directory, 'order'), source.encrypted)
  let last: RevisionKey = { revision: 0, sub: 0, tombstone: false }
  try {
    for (const reader of readers) await nameOldVersions(reader, order)
    for await (const page of order.sorted()) {
      const versions = await loadEach(readers, page)
      versions.forEach((kv, i) => {
        const { revision, sub } = page[i]!
        // Numbers count within a shard; those of a transaction over several must differ in the file.
        const next = revision === last.revision ? Math.max(sub, last.sub + 1) : sub
        last = { revision, sub: next, tombstone: false }
        addVersion(file, last, encodePair(kv))
        source.ended?.note(kv)
      })
      await file.drain()
    }
    return last.revision
  } finally {
    await order.close()
  }
}

async function nameOldVersions({ reader, run }: ShardReader, order: VersionOrder): Promise<void> {
  const old = openOldVersions(reader)
  for (let page = await run(nextOldVersions(old)); page !== null; page = await run(nextOldVersions(old)))
    await order.add(page)
}

const LEASE = codec('leasepb.Lease')
const LEASES_PER_DRAIN = 4096

async function fillLeases(file: SnapshotFile, { machine, ended }: Source): Promise<void> {
  const unsigned = (id: bigint): bigint => BigInt.asUintN(64, id)
  const leases = [...machine.leases.values(), ...(ended?.stillInUse() ?? [])]
  leases.sort((a, b) => (unsigned(a.id) < unsigned(b.id) ? -1 : 1))
  for (const [i, { id, ttl }] of leases.entries()) {
    addEntry(file.writer, leaseKeyOf(id), LEASE.encode({ ID: id, TTL: ttl }))
    if (i % LEASES_PER_DRAIN === 0) await file.drain()
  }
}

function fillMembers({ writer }: SnapshotFile, { meta }: Source): void {
  const members = meta.nodes.map(node => ({ node, key: node.id.toString(16) }))
  members.sort((a, b) => (a.key < b.key ? -1 : 1))
  for (const { node, key } of members) addEntry(writer, Buffer.from(key), Buffer.from(memberJson(node)))
}

/** The id is a number beyond what JSON.stringify can write. */
function memberJson(node: {
  readonly id: NodeId
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
  readonly learner: boolean
}): string {
  const fields = {
    peerURLs: node.peerUrls,
    ...(node.learner ? { isLearner: true } : {}),
    ...(node.name === '' ? {} : { name: node.name }),
    ...(node.clientUrls.length === 0 ? {} : { clientURLs: node.clientUrls }),
  }
  return `{"id":${node.id},${JSON.stringify(fields).slice(1)}`
}
