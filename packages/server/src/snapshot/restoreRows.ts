import { crc32 } from 'node:zlib'
import { leaseId, LIMITS, type Revision, type StoreWrite } from '@kvorum/model'
import {
  beginRestore,
  finishRestore,
  foundRevisions,
  type Lease,
  type Machine,
  type NumberedChange,
  type Overlay,
  overlayPut,
  type RestoredAt,
  type RestoreOptions,
  restoreChanges,
  type Step,
} from '@kvorum/machine'
import { encodeRevisions, ORACLE_REVISIONS, type ShardRevisions } from '@kvorum/placement'
import { codec } from '@kvorum/protocol'
import { BboltError, type BboltEntry, type Engine } from '@kvorum/storage'
import { decodeRevisionKey, META_KEYS } from './etcdBuckets.js'
import { RowWriter } from './rowWriter.js'
import { bucketOf, entriesOf, type Buckets } from './sourceFile.js'

/** What a snapshot file says of keys and leases, as rows of an empty state store. */
export interface RestoreKeys {
  readonly shard: Omit<RestoreOptions, 'checksum' | 'compactRevision' | 'leases'>
  /** Added to the newest revision of the file; everything is then compacted. */
  readonly bumpRevision: number
  /** See the machine's RestoreOptions. */
  readonly lostLeaseTtl?: number | undefined
  readonly at: Omit<RestoredAt, 'revision' | 'compacted'>
  /** What came after the file; null: it is all there is. */
  readonly afterwards: ((restored: Restoring) => Promise<void>) | null
  /** Whether the oracle gives revisions, from behind the file's newest one on. */
  readonly oracle: boolean
  /** Told how many versions of keys have been taken since it was told last. */
  readonly told?: ((versions: number) => void) | undefined
  /** Rows of others, written with the last ones. */
  readonly others: (machine: Machine) => readonly StoreWrite[]
}

/** A shard whose rows are there. What is applied to it goes through `run`, which keeps the overlay small. */
export interface Restoring {
  readonly machine: Machine
  readonly overlay: Overlay
  readonly run: <Value>(step: Step<Value>) => Promise<Value>
}

/** Gathered before they are handed to the store. */
const CHANGES_MAX = 256

export async function restoreRows(source: Buckets, engine: Engine, plan: RestoreKeys): Promise<Machine> {
  const compactRevision = await compactRevisionOf(source)
  const rows = new RowWriter(engine)
  const { overlay } = rows
  const restore = beginRestore(overlay, {
    ...plan.shard,
    checksum: (bytes, seed) => crc32(bytes, seed),
    compactRevision,
    leases: await leasesOf(source),
    ...(plan.lostLeaseTtl === undefined ? {} : { lostLeaseTtl: plan.lostLeaseTtl }),
  })
  let revision: Revision = Math.max(1, compactRevision)
  for await (const page of changesOf(source)) {
    const taken = await rows.run(restoreChanges(restore, page.changes))
    if (!taken.ok) throw new BboltError(taken.reason)
    revision = Math.max(revision, page.revision)
    plan.told?.(page.changes.length)
  }
  const machine = finishRestore(restore, {
    ...plan.at,
    revision: revision + plan.bumpRevision,
    compacted: plan.bumpRevision > 0,
  })
  await plan.afterwards?.({ machine, overlay, run: step => rows.run(step) })
  if (plan.oracle) foundRevisions(machine, overlay, encodeRevisions(oracleFrom(machine.revision)))
  for (const row of plan.others(machine)) overlayPut(overlay, row)
  await rows.flush({ sync: true })
  return machine
}

const oracleFrom = (denseUpTo: Revision): ShardRevisions => ({
  ...ORACLE_REVISIONS,
  mode: { kind: 'oracle', denseUpTo },
})

/** A compaction that was ordered counts, whether etcd had finished it or not. */
async function compactRevisionOf(source: Buckets): Promise<Revision> {
  const meta = await bucketOf(source, 'meta')
  const revisions = [META_KEYS.scheduledCompaction, META_KEYS.finishedCompaction].map(name => {
    const value = meta.get(name)
    return value === undefined ? 0 : decodeRevisionKey(value).revision
  })
  return Math.max(...revisions)
}

const LEASE = codec('leasepb.Lease')

async function leasesOf(source: Buckets): Promise<Lease[]> {
  const leases: Lease[] = []
  for await (const page of entriesOf(source, 'lease')) {
    for (const { value } of page) {
      const { ID, TTL } = LEASE.decode(value)
      if (ID === 0n || TTL < 0 || TTL > LIMITS.leaseTtlMax) throw new BboltError('a lease is out of range')
      leases.push({ id: leaseId(ID), ttl: Math.max(1, TTL) })
    }
  }
  return leases
}

interface ChangePage {
  readonly changes: readonly NumberedChange[]
  /** The newest revision so far, changes or not. */
  readonly revision: Revision
}

async function* changesOf(source: Buckets): AsyncGenerator<ChangePage, void, undefined> {
  let changes: NumberedChange[] = []
  let revision: Revision = 0
  let bytes = 0
  for await (const page of entriesOf(source, 'key')) {
    for (const entry of page) {
      const change = changeOf(entry)
      revision = decodeRevisionKey(entry.key).revision
      if (change !== null) changes.push(change)
      bytes += entry.value.length
    }
    if (changes.length < CHANGES_MAX && bytes < LIMITS.pageBytesMax) continue
    yield { changes, revision }
    changes = []
    bytes = 0
  }
  yield { changes, revision }
}

const KEY_VALUE = codec('mvccpb.KeyValue')

/** Null: nothing was changed at that revision. etcd's own tool raises the revision like that. */
function changeOf({ key: at, value }: BboltEntry): NumberedChange | null {
  if (value.length === 0) return null
  const { revision, sub, tombstone } = decodeRevisionKey(at)
  const message = KEY_VALUE.decode(value)
  if (message.key.length === 0) throw new BboltError(`revision ${revision} is of an empty key`)
  const kv = {
    key: message.key,
    create: message.create_revision,
    mod: tombstone ? revision : message.mod_revision,
    version: message.version,
    value: message.value,
    lease: leaseId(message.lease),
  }
  return { revision, sub, kind: tombstone ? 'delete' : 'put', kv }
}
