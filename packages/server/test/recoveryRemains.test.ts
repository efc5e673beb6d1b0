import { buffer } from 'node:stream/consumers'
import { crc32 } from 'node:zlib'
import {
  ALL_KEYS,
  encodeShardCommand,
  encodeWork,
  groupId,
  incarnation,
  NO_LEASE,
  nodeId,
  replicaId,
  stamped,
  utf8,
  type Entry,
  type Op,
  type ShardCommand,
  type TransactionOutcome,
} from '@kvorum/model'
import { createMachine } from '@kvorum/machine'
import { votersOf } from '@kvorum/node'
import { createMetaState } from '@kvorum/placement'
import { encodeConfig } from '@kvorum/raft'
import { MemoryEngine } from '@kvorum/storage'
import t, { type Test } from 'tap'
import type { StoppedMember } from '#src/offline/stoppedMember.js'
import type { StoredLog } from '#src/offline/storedLog.js'
import { finishTransactions } from '#src/recovery/openTransactions.js'
import { chooseParts, type Part } from '#src/recovery/parts.js'
import { expectedMembers, snapshotOf } from '#src/recovery/recover.js'
import { readRemains } from '#src/recovery/remains.js'
import { Replica } from '#src/recovery/replica.js'
import type { RecoveryRecord } from '#src/snapshot/recoveryRecord.js'
import { RowWriter } from '#src/snapshot/rowWriter.js'

const [LEFT, RIGHT] = [groupId(1), groupId(2)]
const VOTERS = votersOf([1, 2, 3, 4, 5].map(id => ({ id: replicaId(id), node: nodeId(BigInt(id)) })))

/** What a member has logged of a shard since the split. */
interface Log {
  readonly term: number
  readonly commands: readonly Uint8Array[]
  /** How many of them it knows to be committed. */
  readonly committed: number
}

const logOf = (committed: number, commands: readonly Uint8Array[], term = 2): Log => ({
  term,
  commands,
  committed,
})

const entryOf = (index: number, term: number, data: Uint8Array, kind: Entry['kind'] = 'normal'): Entry => ({
  ...{ index, term, kind, data },
  time: 0,
})

/** A state store with two shards, split at `m`. The left one has applied `later` since. */
async function splitStore(later: readonly Entry[]): Promise<MemoryEngine> {
  const engine = new MemoryEngine()
  const rows = new RowWriter(engine)
  const shard = createMachine({ group: LEFT, checksum: crc32 })
  const entries = [
    entryOf(1, 1, encodeConfig(VOTERS), 'config'),
    entryOf(2, 1, encodeShardCommand({ kind: 'endDense' })),
    entryOf(3, 1, encodeShardCommand({ kind: 'split', at: utf8('m'), right: RIGHT, epoch: 2 })),
    ...later,
  ]
  await new Replica({ directory: '', node: nodeId(1n), rows }, shard).replay(
    { entries, commit: 3, isWhole: true, lastTime: 0 },
    { add: () => undefined, take: () => Promise.resolve(null) },
  )
  await rows.flush({ sync: false })
  return engine
}

/** `isApplied`: the log of the left shard is in the state store already. */
function member(node: number, left: Log, right: Log, { isApplied = false } = {}): StoppedMember {
  const groups = [left, right].map(({ term, commands, committed }, at) => {
    const index = at === 0 ? 3 : 1
    return {
      ...{ group: at === 0 ? LEFT : RIGHT, corrupt: null, base: { index, term: 1 }, lastTime: 0 },
      termRuns: [{ first: index + 1, term }],
      lastIndex: index + commands.length,
      hardState: { commit: index + committed },
      entries: commands.map((data, number) => entryOf(index + 1 + number, term, data)),
    }
  })
  const readEntries = async (group: number): Promise<object> => ({
    ok: true,
    entries: groups.find(each => each.group === group)!.entries,
  })
  const log = { groups, findings: [], log: { identity: { nodeId: BigInt(node) } }, reader: { readEntries } }
  return {
    directory: `n${node}`,
    log: log as unknown as StoredLog,
    openState: () => splitStore(isApplied ? groups[0]!.entries : []),
  }
}

const putOp = (key: string): Op => ({
  ...{ kind: 'put', key: utf8(key), value: utf8('v'), lease: NO_LEASE },
  ...{ prevKv: false, ignoreValue: false, ignoreLease: false },
})

const at = (revision: number, command: ShardCommand): Uint8Array =>
  stamped(encodeShardCommand(command), revision)

const put = (key: string, revision: number): Uint8Array => at(revision, { kind: 'write', op: putOp(key) })

async function partsOf(...members: StoppedMember[]): Promise<Part[]> {
  const { replicas, warnings } = await readRemains(members)
  if (warnings.length > 0) throw new Error(warnings.join('\n'))
  return chooseParts(replicas, [])
}

const shown = (parts: readonly Part[]): string[] =>
  parts.map(
    ({ group, replica }) => `shard ${group} of ${replica?.survivor.directory} at ${replica?.shard.revision}`,
  )

/** The keys in the recovered file. */
async function keysIn(t: Test, parts: readonly Part[], revision: number): Promise<string[]> {
  const meta = createMetaState([], [{ group: LEFT, range: ALL_KEYS, epoch: 1, replicas: VOTERS.replicas }])
  const place = { scratch: t.testdir(), encrypted: false }
  const file = await buffer(snapshotOf(parts, meta, { revision } as RecoveryRecord, place))
  return file.toString('latin1').match(/[a-z]-key/g) ?? []
}

const FROZEN = logOf(2, [put('x-key', 10), encodeShardCommand({ kind: 'freeze', compacted: 0 })])
const ABSORB = at(11, { kind: 'absorb', right: RIGHT, epoch: 3, frozenBy: { index: 3, term: 2 } })
const EMPTY = logOf(0, [])

t.test('a merge that a better log does not have leaves the right shard as it was', async t => {
  const deposed = member(1, logOf(0, [ABSORB, put('y-key', 12)]), FROZEN)
  const parts = await partsOf(deposed, member(2, logOf(1, [put('a-key', 13)], 3), EMPTY))
  t.same(shown(parts), ['shard 1 of n2 at 13', 'shard 2 of n1 at 10'])
  t.same(await keysIn(t, parts, 13), ['x-key', 'a-key'], 'without what was written after that merge')
})

t.test('the rows of a shard that is left out are not taken from the store of its neighbour', async t => {
  const [left, right] = await partsOf(member(1, logOf(1, [put('a-key', 13)]), FROZEN))
  t.same(await keysIn(t, [left!, right!], 13), ['x-key', 'a-key'])
  t.same(await keysIn(t, [left!, { ...right!, replica: null }], 13), ['a-key'])
})

t.test('a merge in the best log is kept, although it may not be committed', async t => {
  const parts = await partsOf(
    member(1, logOf(0, [ABSORB, put('y-key', 12)]), FROZEN),
    member(2, EMPTY, EMPTY),
  )
  t.same(shown(parts), ['shard 1 of n1 at 12'])
  t.same(await keysIn(t, parts, 12), ['x-key', 'y-key'])
})

const ID = { coordinator: incarnation(7n), sequence: 1 }

function prepare(key: string): Uint8Array {
  const work = encodeWork({ kind: 'op', op: putOp(key) })
  const locks = [{ start: utf8(key), end: utf8(`${key}\0`) }]
  const about = { id: ID, age: { since: 1, ...ID }, primary: LEFT, participants: [LEFT, RIGHT] }
  return encodeShardCommand({ kind: 'prepare', prepare: { ...about, locks, work }, after: 1, endedBelow: 0 })
}

const decide = (outcome: TransactionOutcome): Uint8Array =>
  encodeShardCommand({ kind: 'decide', id: ID, outcome })

const COMMITTED = [prepare('a-key'), decide({ kind: 'commit', revision: 10, branches: [] })]
const FORGET = encodeShardCommand({ kind: 'forget', id: ID })
const PREPARED = logOf(1, [prepare('x-key')])

/** The right shard, after its open transaction was finished. */
async function finished(...members: StoppedMember[]): Promise<{ revision: number; undecided: number }> {
  const { replicas } = await readRemains(members)
  const parts = chooseParts(replicas, [])
  const right = parts[1]!.replica!
  const undecided = await finishTransactions(right, parts, replicas)
  return { revision: right.shard.revision, undecided }
}

t.test('a decision counts although the log goes on to forget it', async t => {
  t.same(await finished(member(1, logOf(1, [...COMMITTED, FORGET]), PREPARED)), {
    revision: 10,
    undecided: 0,
  })
})

t.test('a decision counts that only an older copy still has', async t => {
  const newer = member(1, logOf(3, [...COMMITTED, FORGET]), PREPARED, { isApplied: true })
  t.same(await finished(newer), { revision: 1, undecided: 1 })
  for (const isApplied of [false, true]) {
    const older = member(2, logOf(2, COMMITTED), EMPTY, { isApplied })
    t.same(await finished(newer, older), { revision: 10, undecided: 0 })
  }
})

t.test('a decision that a better log has replaced does not count', async t => {
  const better = member(2, logOf(1, [prepare('a-key')], 3), EMPTY)
  t.same(await finished(member(1, logOf(1, COMMITTED), PREPARED), better), { revision: 1, undecided: 1 })
})

t.test('a commit counts that only another shard of the transaction has heard of', async t => {
  const end = encodeShardCommand({
    kind: 'end',
    id: ID,
    outcome: { kind: 'commit', revision: 10, branches: [] },
  })
  const { replicas } = await readRemains([
    member(1, logOf(1, [prepare('a-key')]), logOf(2, [prepare('x-key'), end])),
  ])
  const parts = chooseParts(replicas, [])
  const primary = parts[0]!.replica!
  t.equal(await finishTransactions(primary, parts, replicas), 0)
  t.equal(primary.shard.revision, 10)
})

t.test('a removed member is missed for as long as a shard counts on it', async t => {
  const meta = createMetaState([], [{ group: LEFT, range: ALL_KEYS, epoch: 1, replicas: VOTERS.replicas }])
  t.strictSame(expectedMembers(meta), [])
  const former = [2n, 9n].map(id => ({ group: LEFT, node: nodeId(id) }))
  meta.placement = { ...meta.placement, former }
  t.strictSame(expectedMembers(meta), [2n], 'the other one never had a replica')
})
