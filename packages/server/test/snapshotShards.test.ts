import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import {
  ALL_KEYS,
  compareBytes,
  encodeShardCommand,
  groupId,
  HeldStateLost,
  type GroupId,
  leaseId,
  NO_LEASE,
  nodeId,
  pointRange,
  rangeContains,
  replicaId,
  toHex,
  utf8,
  type HeldShard,
  type HeldState,
  type KeyRange,
  type LeaseId,
  type Op,
  type Revision,
  type ShardCommand,
  type StoreAnswer,
  type StoreNeed,
  type StoreWrite,
} from '@kvorum/model'
import {
  applyCommand,
  createMachine,
  createOverlay,
  overlayFreeze,
  runStep,
  userKeyOf,
  type Machine,
} from '@kvorum/machine'
import { createMetaState, EMPTY_AUTH, metaWrites, rangesBetween } from '@kvorum/placement'
import t, { type Test } from 'tap'
import { buildSnapshot } from '#src/snapshot/build.js'
import { hashHeld } from '#src/snapshot/heldHash.js'
import { entriesOf, openSource } from '#src/snapshot/sourceFile.js'

/** A snapshot file of several shards is that of one shard with the same versions. */

interface Step {
  readonly revision: Revision
  readonly key: string
  readonly lease?: LeaseId
  readonly op: 'put' | 'delete' | 'compact' | 'revoke'
}

const LEASE = leaseId(7n)
const NEVER = new AbortController().signal

/** What a node would hold after these steps, on shards with these ranges. */
function heldAfter(
  ranges: readonly KeyRange[],
  steps: readonly Step[],
  revision: Revision | null,
  apart = false,
  onMap = ranges,
): HeldState {
  const overlay = createOverlay()
  const machines = ranges.map((range, i) =>
    createMachine({ group: groupId(i + 1), range, checksum: (bytes, seed) => crc32(bytes, seed) }),
  )
  const answer = (need: StoreNeed): StoreAnswer => read([], need)
  const apply = (machine: Machine, command: ShardCommand, stamp: Revision | null): void => {
    const at = { index: machine.applied + 1, term: 1, data: encodeShardCommand(command), stamp }
    const { result } = runStep(applyCommand(machine, overlay, at, null), answer)
    if (!result.ok) throw new Error(result.error.code)
  }
  apply(machines[0]!, { kind: 'leaseGrant', id: LEASE, ttl: 60 }, null)
  for (const { revision: stamp, key, op, lease = NO_LEASE } of steps) {
    for (const machine of machines) {
      if (op === 'compact') apply(machine, { kind: 'compact', revision: stamp }, null)
      else if (!rangeContains(machine.range, utf8(key))) continue
      else if (op === 'revoke') apply(machine, { kind: 'leaseRevoke', id: lease }, stamp)
      else apply(machine, write(op, key, stamp, lease), stamp)
    }
  }
  const replicas = [{ id: replicaId(1), node: nodeId(1n) }]
  const shards = onMap.map((range, i) => ({ group: groupId(i + 1), range, epoch: 1, replicas }))
  const node = {
    id: nodeId(1n),
    name: 'one',
    peerUrls: ['http://n'],
    clientUrls: [],
    learner: false,
    serverVersion: '',
  }
  const meta = createMetaState([node], shards)
  const user = { name: 'somebody', password: utf8('hash'), roles: [], credentialRevision: 2 }
  meta.auth = { ...EMPTY_AUTH, revision: 2, users: new Map([[user.name, user]]) }
  const rows = [...overlayFreeze(overlay)!.writes, ...metaWrites(meta, EMPTY_AUTH)]
    .filter(row => row.value !== null)
    .sort((a, b) => compareBytes(a.key, b.key))
  const fetch = (need: StoreNeed): Promise<StoreAnswer> => Promise.resolve(read(rows, need))
  const held = { revision, fetch, close: () => undefined }
  if (!apart) return held
  const parts = machines.map(({ group, range }) => ({
    group,
    range,
    here: false,
    fetch: (need: StoreNeed): Promise<StoreAnswer> =>
      Promise.resolve(
        read(
          rows.filter(row => isRowOf(row.key, group, range)),
          need,
        ),
      ),
  }))
  return { ...held, shards: parts }
}

/** Of a shard that is elsewhere nobody sees more. */
function isRowOf(row: Uint8Array, group: GroupId, range: KeyRange): boolean {
  const key = userKeyOf(row)
  if (key !== null) return rangeContains(range, key)
  return row.length >= 5 && Buffer.from(row).readUInt32BE(1) === group
}

function write(kind: 'put' | 'delete', key: string, revision: Revision, lease: LeaseId): ShardCommand {
  const op: Op =
    kind === 'delete'
      ? { kind, range: pointRange(utf8(key)), prevKv: false }
      : {
          kind,
          key: utf8(key),
          value: utf8(`${key} at ${revision}`),
          lease,
          prevKv: false,
          ignoreValue: false,
          ignoreLease: false,
        }
  return { kind: 'write', op }
}

function read(rows: readonly StoreWrite[], { gets, scans }: StoreNeed): StoreAnswer {
  const value = (key: Uint8Array): Uint8Array | null =>
    rows.find(row => compareBytes(row.key, key) === 0)?.value ?? null
  return {
    values: gets.map(value),
    pages: scans.map(({ gte, lt, rowsMax }) => {
      const found = rows.filter(row => compareBytes(row.key, gte) >= 0 && compareBytes(row.key, lt) < 0)
      const page = found.slice(0, rowsMax).map(({ key, value: bytes }) => ({ key, value: bytes! }))
      return { rows: page, more: found.length > rowsMax }
    }),
  }
}

/** What the file of a held state has under `bucket`. */
async function bucketOf(t: Test, held: HeldState, bucket: string, since = 0): Promise<string[]> {
  const directory = t.testdir()
  const path = join(directory, 'file.db')
  mkdirSync(join(directory, 'work'))
  const { file } = await buildSnapshot(held, join(directory, 'work'), NEVER, { since })
  writeFileSync(path, await file.read(0, file.bytes))
  await file.close()
  const source = await openSource(path)
  const entries: string[] = []
  for await (const page of entriesOf(source, bucket))
    for (const { key, value } of page) entries.push(`${toHex(key)} ${toHex(value)}`)
  await source.handle.close()
  return entries
}

const put = (revision: Revision, key: string): Step => ({ revision, key, op: 'put' })
const STEPS: readonly Step[] = [
  put(2, 'a'),
  put(3, 'x'),
  put(4, 'k'),
  put(6, 'a'),
  { revision: 7, key: 'x', op: 'delete' },
  put(9, 'k'),
  put(10, 'b'),
  put(12, 'z'),
]
const COMPACTED: readonly Step[] = [...STEPS, { revision: 9, key: '', op: 'compact' }]
const SHARDS = rangesBetween([utf8('h'), utf8('p')])

t.test('several shards make the file that one shard makes', async t => {
  for (const steps of [STEPS, COMPACTED]) {
    const whole = heldAfter([ALL_KEYS], steps, null)
    const sharded = heldAfter(SHARDS, steps, 12)
    for (const bucket of ['key', 'lease']) {
      const expected = await bucketOf(t, whole, bucket)
      t.ok(expected.length > 0)
      t.strictSame(await bucketOf(t, sharded, bucket), expected, `${bucket}, ${steps.length} steps`)
      const apart = heldAfter(SHARDS, steps, 12, true)
      t.strictSame(await bucketOf(t, apart, bucket), expected, `${bucket} from elsewhere`)
    }
    const hashes = [heldAfter([ALL_KEYS], steps, 12, true), heldAfter(SHARDS, steps, 12, true)]
    for (const at of [0, 10]) {
      const [one, several] = await Promise.all(hashes.map(held => hashHeld(held, at, NEVER)))
      t.match(one, { ok: true, value: { revision: at === 0 ? 12 : 10 } })
      t.strictSame(several, one)
    }
    t.match(await hashHeld(hashes[1]!, 13, NEVER), { ok: false, error: { code: 'futureRevision' } })
  }
})

const MANY: readonly Step[] = Array.from({ length: 600 }, (_, at) =>
  put(at + 2, `${'akx'[at % 3]}${at % 200}`),
)
const LAST = MANY.at(-1)!.revision

/** The middle shard is elsewhere. This member's store has other rows of its keys, as a replica leaves them that has moved away. */
function middleElsewhere(steps: readonly Step[]): HeldState {
  const leftovers = steps.map(step => ({ ...step, key: step.key.replace('k', 'l') }))
  const store = heldAfter(SHARDS, leftovers, LAST)
  const fetch = (need: StoreNeed): Promise<StoreAnswer> => store.fetch(need)
  const apart = heldAfter(SHARDS, steps, LAST, true)
  const shards = apart.shards!.map((shard, at) => (at === 1 ? shard : { ...shard, here: true, fetch }))
  return { ...apart, fetch, shards }
}

t.test('shards that are here and elsewhere make the same file, whatever else the store holds', async t => {
  for (const steps of [MANY, [...MANY, { revision: 300, key: '', op: 'compact' } as const]]) {
    const expected = await bucketOf(t, heldAfter([ALL_KEYS], steps, null), 'key')
    t.ok(expected.length > 400)
    t.strictSame(await bucketOf(t, middleElsewhere(steps), 'key'), expected)
  }
})

t.test('the history is read once for all shards that are here', async t => {
  const held = middleElsewhere(MANY)
  let rows = 0
  const fetch = async (need: StoreNeed): Promise<StoreAnswer> => {
    const answer = await held.fetch(need)
    for (const page of answer.pages) rows += page.rows.length
    return answer
  }
  const shards = held.shards!.map(shard => (shard.here ? { ...shard, fetch } : shard))
  await bucketOf(t, { ...held, fetch, shards }, 'key')
  t.ok(rows < MANY.length * 1.1, `${rows} rows`)
})

t.test('a read that fails at any point fails the file', async t => {
  const held = middleElsewhere(MANY)
  const expected = await bucketOf(t, held, 'key')
  for (let reads = 0; ; reads++) {
    let left = reads
    const failing = (shard: HeldShard): HeldShard => ({
      ...shard,
      fetch: need => (left-- === 0 ? Promise.reject(new HeldStateLost('gone')) : shard.fetch(need)),
    })
    const shards = held.shards!.map(shard => (shard.here ? shard : failing(shard)))
    const entries = await bucketOf(t, { ...held, shards }, 'key').catch(String)
    if (left >= 0) return void t.strictSame(entries, expected)
    t.match(entries, /gone/, `read ${reads}`)
  }
})

t.test('a shard that was cut while it was read is not taken for whole', async t => {
  const held = heldAfter(SHARDS, STEPS, 12, true)
  const cut = { ...held, shards: held.shards!.slice(0, 2) }
  await t.rejects(hashHeld(cut, 0, NEVER), HeldStateLost)
})

t.test('a first split that is not on the map yet leaves no keys out', async t => {
  const expected = await bucketOf(t, heldAfter([ALL_KEYS], STEPS, null), 'key')
  t.strictSame(await bucketOf(t, heldAfter(SHARDS, STEPS, 12, false, [ALL_KEYS]), 'key'), expected)
})

t.test('what came behind the revision at which all shards stand is left out', async t => {
  const expected = await bucketOf(t, heldAfter([ALL_KEYS], STEPS.slice(0, 6), null), 'key')
  t.strictSame(await bucketOf(t, heldAfter(SHARDS, STEPS, 9), 'key'), expected)
})

t.test('a file knows the revision that was reached without a change', async t => {
  const entries = await bucketOf(t, heldAfter(SHARDS, STEPS, 20), 'key')
  t.match(entries.at(-1), /^0000000000000014/)
})

t.test('a file of changes has what comes after a revision, and nothing is a file of less', async t => {
  const after = (entries: readonly string[], revision: Revision): string[] =>
    entries.filter(entry => Number(`0x${entry.slice(0, 16)}`) > revision)
  for (const held of [
    heldAfter([ALL_KEYS], COMPACTED, null),
    heldAfter(SHARDS, COMPACTED, 12),
    heldAfter(SHARDS, COMPACTED, 12, true),
  ]) {
    const all = await bucketOf(t, held, 'key')
    t.strictSame(await bucketOf(t, held, 'changes', 9), after(all, 9))
    t.equal(after(all, 9).length, 2)
    t.strictSame(await bucketOf(t, held, 'key', 9), [], 'nobody takes it for everything')
    t.strictSame(await bucketOf(t, held, 'lease', 9), await bucketOf(t, held, 'lease'))
    await t.rejects(bucketOf(t, held, 'changes', 8), /compacted up to revision 9/)
  }
})

/** Shards elsewhere are not pinned: after so many reads, they answer from a later state. */
function changingAfter(reads: number, before: HeldState, after: HeldState): HeldState & { left(): number } {
  let left = reads
  const shards = before.shards!.map((shard, at) => ({
    ...shard,
    fetch: (need: StoreNeed) => (left-- > 0 ? shard : after.shards![at]!).fetch(need),
  }))
  return { ...before, shards, left: () => left }
}

t.test('old keys that change while their shard is read from elsewhere are saved as they were', async t => {
  const later: Step[] = [put(13, 'a'), { revision: 14, key: 'k', op: 'delete' }]
  const steps: Step[] = [...STEPS, put(11, 'm'), { revision: 10, key: '', op: 'compact' }]
  const before = heldAfter(SHARDS, steps, 12, true)
  const after = heldAfter(SHARDS, [...steps, ...later], 12, true)
  const expected = await bucketOf(t, before, 'key')
  for (let reads = 0; ; reads++) {
    const held = changingAfter(reads, before, after)
    t.strictSame(await bucketOf(t, held, 'key').catch(String), expected, `after ${reads} reads`)
    if (held.left() >= 0) break
  }
})

t.test('a state that was compacted beyond the revision at which it is held is not used', async t => {
  for (const apart of [false, true]) {
    await t.rejects(bucketOf(t, heldAfter(SHARDS, COMPACTED, 7, apart), 'key'), HeldStateLost)
    await t.resolves(bucketOf(t, heldAfter(SHARDS, COMPACTED, 9, apart), 'key'))
  }
})

t.test('a state that was asked for before the first split, and opened after it, is not used', async t => {
  for (const onMap of [[ALL_KEYS], SHARDS])
    await t.rejects(bucketOf(t, heldAfter(SHARDS, STEPS, null, false, onMap), 'key'), HeldStateLost)
})

t.test('a lease that ends after the revision of the file is saved with its keys', async t => {
  const steps: Step[] = [
    { ...put(13, 'c'), lease: LEASE },
    ...['d', 'm', 'y'].map(key => put(14, key)),
    { revision: 15, key: '', op: 'revoke', lease: LEASE },
  ]
  for (const more of [[], [{ revision: 14, key: '', op: 'compact' } as const]]) {
    const leasesAt = (revision: Revision): Promise<string[]> =>
      bucketOf(t, heldAfter(SHARDS, [...STEPS, ...steps, ...more], revision), 'lease')
    t.match(await leasesAt(14), [/^0000000000000007 /], 'without it the key would never expire')
    t.strictSame(await leasesAt(15), [])
  }
})
