import assert from 'node:assert/strict'
import t from 'tap'
import {
  encodeShardCommand,
  groupId,
  opFor,
  toHex,
  type Judgement,
  type KeyRange,
  type Op,
} from '@kvorum/model'
import {
  chooseBranches,
  createMachine,
  createOverlay,
  isLong,
  refusalOf,
  showCommand,
  workTransaction,
  workTransactionAtOnce,
  type TransactionTask,
} from '@kvorum/machine'
import { randomCommand } from './generate.js'
import { createRandom, type Random } from './random.js'
import { checksum, createShard, drive, execute, flush, type Shard } from './shard.js'

const CUT = Buffer.from('62', 'hex')
const RANGES: readonly KeyRange[] = [
  { start: Buffer.of(), end: CUT },
  { start: CUT, end: null },
]
const ALL = { gte: Buffer.of(), lt: Buffer.alloc(8, 0xff), reverse: false, values: true }
const DONE = { kind: 'done' } as const

/** Two replicas of one shard. `short` takes the short way wherever it can, `long` never. */
interface Twins {
  readonly short: Shard
  readonly long: Shard
}

const went = { prepare: 0, carryOut: 0, note: 0, refuse: 0, theLongWay: 0 }

function twinsOf(random: Random, range: KeyRange): Twins {
  const longCommand = { rows: random.pick([3, 7, 1_000]), bytes: 100_000 }
  const [short, long] = [createShard(), createShard()]
  for (const shard of [short, long])
    shard.machine = createMachine({ group: groupId(1), checksum, range, longCommand })
  short.overlay = createOverlay(random.pick([0, 600, 1e6]))
  return { short, long }
}

function apply({ short, long }: Twins, task: TransactionTask, authRevision: number | null = null): boolean {
  const data = encodeShardCommand({ kind: 'publish', index: 1 }, { authRevision, session: null })
  const at = { index: long.machine.applied + 1, term: 1, data }
  const entry = { task, remembered: null, commit: () => undefined }
  const slowly = (shard: Shard) =>
    drive(shard, workTransaction(shard.machine, shard.overlay, at, null, entry))
  const atOnce = workTransactionAtOnce(short.machine, short.overlay, at, entry)
  went[atOnce === null ? 'theLongWay' : task.kind]++
  const [found, wanted] = [atOnce ?? slowly(short), slowly(long)]
  assert.equal(isLong(found), isLong(wanted))
  assert.ok(atOnce === null || !isLong(atOnce))
  const applied = showCommand(wanted)
  assert.deepEqual(asText(showCommand(found)), asText(applied))
  assert.equal(short.machine.digest, long.machine.digest)
  assert.deepEqual(short.machine.counts, long.machine.counts)
  for (const shard of [short, long]) shard.log.push(data)
  return applied.result.ok
}

/** A Buffer and a Uint8Array with the same bytes count as equal. */
function asText(value: unknown): unknown {
  if (value instanceof Uint8Array) return toHex(value)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, asText(each)]))
}

/** Null: the shard refuses it. */
function prepare(twins: Twins, op: Op, authRevision: number | null): Judgement | null {
  let judged: Judgement | null = null
  const reply = (judgement: Judgement) => {
    judged = judgement
    return { kind: 'voted', vote: { kind: 'prepared', after: 0, index: 0, judgement } } as const
  }
  return apply(twins, { kind: 'prepare', work: { kind: 'op', op }, reply }, authRevision) ? judged : null
}

function transact(random: Random, shards: readonly Twins[], op: Op, revision: number): void {
  const ops = RANGES.map(range => opFor(op, range))
  const authRevision = random.pick([null, 1, 9])
  const judgements = shards.map((twins, at) => prepare(twins, ops[at]!, authRevision))
  if (!judgements.every(judgement => judgement !== null)) return
  const branches = chooseBranches(op, judgements)
  const commits = refusalOf(op, branches, judgements, revision - 1) === null
  for (const [at, twins] of shards.entries()) {
    const work = { kind: 'op', op: ops[at]! } as const
    apply(
      twins,
      commits ? { kind: 'carryOut', work, branches, revision, reply: DONE } : { kind: 'note', reply: DONE },
    )
  }
}

function rowsOf(shard: Shard): unknown {
  flush(shard)
  return asText(shard.store.page({ ...ALL, rowsMax: 1e6, bytesMax: 1e9 }).rows)
}

function runSeed(seed: number): void {
  const random = createRandom(seed)
  const shards = RANGES.map(range => twinsOf(random, range))
  const all = shards.flatMap(({ short, long }) => [short, long])
  for (let revision = 2; revision < 100; revision++) {
    const command = randomCommand(random, revision - 1)
    if (command.kind === 'write') transact(random, shards, command.op, revision)
    else if (command.kind === 'leaseGrant') for (const shard of all) execute(shard, command)
    for (const shard of all) if (random.chance(0.1)) flush(shard)
    if (revision !== 70) continue
    const guard = { version: 1, quota: 0, noSpace: true, corrupt: false }
    const refusal =
      seed % 2 === 0
        ? ({ kind: 'guard', guard } as const)
        : ({ kind: 'authFence', fence: { revision: 5, enabled: true } } as const)
    for (const shard of all) execute(shard, refusal)
  }
  for (const { short, long } of shards) assert.deepEqual(rowsOf(short), rowsOf(long))
}

t.test('entries of a transaction do the same on the short way as on the long one, to the byte', async t => {
  for (let seed = 1; seed <= 100; seed++) t.doesNotThrow(() => runSeed(seed), `seed ${seed}`)
  for (const way of ['prepare', 'carryOut', 'note', 'theLongWay'] as const)
    t.ok(went[way] > 200, `${way}: ${went[way]}`)
})
