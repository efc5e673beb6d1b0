import t from 'tap'
import {
  encodeShardCommand,
  leaseId,
  type Op,
  plainPut,
  stamped,
  takesRevision,
  type SessionTag,
  type ShardCommand,
  toHex,
  type WatchEvent,
} from '@kvorum/model'
import { createOverlay, overlayPut, putAtOnce } from '@kvorum/machine'
import { historyKey, pastKey } from '#src/rows/rowKeys.js'
import { createRandom, type Random } from './random.js'
import { parseCommand } from './script.js'
import { applyNext, createShard, execute, flush, restart, type Shard } from './shard.js'

const ALL = { gte: Buffer.alloc(0), lt: Buffer.alloc(8, 0xff), reverse: false, values: true }

const rowsOf = ({ store }: Shard): string[] =>
  store
    .page({ ...ALL, rowsMax: 1e6, bytesMax: 1e9 })
    .rows.map(({ key, value }) => `${toHex(key)}=${toHex(value)}`)

const shown = (events: readonly WatchEvent[] | undefined): unknown =>
  events?.map(({ kind, kv, prev }) => ({
    kind,
    kv: fieldsOf(kv),
    prev: prev === null ? null : fieldsOf(prev),
  }))

const fieldsOf = ({ key, value, create, mod, version, lease }: WatchEvent['kv']): unknown => ({
  key: toHex(key),
  value: toHex(value),
  create,
  mod,
  version,
  lease,
})

function putOf(random: Random): Op {
  const keys = ['a', 'b', 'long-key'.repeat(5), 'with\0zero', '']
  return {
    kind: 'put',
    key: Buffer.from(random.pick(keys)),
    value: Buffer.alloc(random.pick([0, 1, 127, 128, 300, 20_000]), random.below(256)),
    lease: 0n as never,
    prevKv: random.chance(0.1),
    ignoreValue: false,
    ignoreLease: false,
  }
}

function commandOf(random: Random): ShardCommand {
  if (random.chance(0.8)) return { kind: 'write', op: putOf(random) }
  const others = [
    'del a',
    'put b 1 lease=7',
    'if then put b 1 ; put a 2 ; del long else end',
    'grant 7 60',
    'revoke 7',
    'revoke 1',
  ]
  return parseCommand(random.pick(others))
}

/** Of the shard's session, if it has one: the next sequence, or one of before. */
function tagOf(random: Random, { machine }: Shard): SessionTag | null {
  const [session] = machine.sessions.byId.values()
  if (session === undefined || random.chance(0.3)) return null
  const last = Math.max(session.acknowledgedBelow - 1, ...session.replies.keys())
  const sequence = random.chance(0.2) ? Math.max(1, last - random.below(4)) : last + 1 + random.below(2)
  return { session: session.id, sequence, acknowledgedBelow: Math.max(1, sequence - random.below(6)) }
}

t.test('a put that goes the short way does what the long one does, to the byte', async t => {
  let short = 0
  for (let seed = 1; seed <= 200; seed++) {
    const random = createRandom(seed)
    const [one, other] = [createShard(), createShard()]
    // So small that rows leave it.
    one.overlay = createOverlay(random.pick([0, 600, 1e6]))
    if (random.chance(0.6)) {
      const lease = leaseId(1n)
      for (const shard of [one, other]) {
        execute(shard, { kind: 'leaseGrant', id: lease, ttl: 60 })
        execute(shard, { kind: 'sessionOpen', lease })
      }
    }
    for (let step = 0; step < 60; step++) {
      const command = commandOf(random)
      const session = command.kind === 'write' ? tagOf(random, one) : null
      const plain = encodeShardCommand(command, { authRevision: null, session })
      // In every second run the oracle gives the revisions.
      const stamp = one.machine.revision + random.pick([1, 2, 200, 2 ** 33])
      const data = Buffer.from(seed % 2 === 0 && takesRevision(plain) ? stamped(plain, stamp) : plain)
      const isWatched = random.chance(0.5)
      const put = plainPut(data)
      const at = { index: one.machine.applied + 1, term: 1 }
      one.log.push(data)
      const events = put === null ? null : putAtOnce(one.machine, one.overlay, at, put, isWatched)
      other.log.push(data)
      const expected = applyNext(other)
      if (events === null) applyNext(one)
      else {
        short++
        if (isWatched) t.strictSame(shown(events), shown(expected.events?.events), `seed ${seed}, events`)
      }
      if (random.chance(0.2)) flush(one)
      if (random.chance(0.2)) flush(other)
      if (random.chance(0.02)) {
        flush(one)
        restart(one)
      }
      if (one.machine.digest !== other.machine.digest) t.fail(`seed ${seed}, step ${step}: another digest`)
    }
    flush(one)
    flush(other)
    t.strictSame(rowsOf(one), rowsOf(other), `seed ${seed}`)
  }
  t.ok(short > 1_000, `${short} went the short way`)
})

t.test(
  'rows that were deleted in the same layer, as before a snapshot is installed, are there again',
  async t => {
    const shard = createShard()
    execute(shard, parseCommand('put a 1'))
    const key = Buffer.from('a')
    for (const row of [pastKey(key, 2), historyKey(3, 0, key)])
      overlayPut(shard.overlay, { key: row, value: null })
    const data = Buffer.from(encodeShardCommand(parseCommand('put a 2')))
    t.ok(putAtOnce(shard.machine, shard.overlay, { index: 2, term: 1 }, plainPut(data)!, false))
    const given = [...shard.overlay.active].map(({ key: row, value }) => [toHex(row), value !== null])
    t.equal(new Map(given as [string, boolean][]).size, given.length, 'each key once')
    t.ok(given.every(([, isThere]) => isThere))
  },
)

t.test(
  'only a put that asks for nothing else is one, and its parts are where they are said to be',
  async t => {
    const random = createRandom(1)
    const header = { authRevision: null, session: null }
    for (let i = 0; i < 2_000; i++) {
      const op = putOf(random)
      if (op.kind !== 'put') continue
      const authRevision = random.chance(0.5) ? null : random.pick([0, 5, 127, 128, 70_000])
      const data = Buffer.from(encodeShardCommand({ kind: 'write', op }, { ...header, authRevision }))
      const put = plainPut(data)
      if (op.prevKv) {
        t.equal(put, null)
        continue
      }
      const parts =
        put === null
          ? []
          : [data.subarray(put.keyStart, put.keyEnd), data.subarray(put.valueStart, put.valueEnd)]
      const isWhole = parts[0]?.equals(op.key) === true && parts[1]?.equals(op.value) === true
      if (!isWhole || put?.authRevision !== authRevision) t.fail(toHex(data).slice(0, 80))
      if (plainPut(data.subarray(0, random.below(data.length))) !== null) t.fail('cut short')
    }
    const others = [
      'del a',
      'put b 1 lease=7',
      'put b 1 keepLease',
      'if then put b 1 else end',
      'grant 7 60',
      'compact 1',
    ]
    for (const text of others)
      t.equal(plainPut(Buffer.from(encodeShardCommand(parseCommand(text)))), null, text)
    for (const sequence of [1, 127, 128, 2 ** 40]) {
      const session = { session: 1n as never, sequence, acknowledgedBelow: sequence - 1 }
      for (const authRevision of [null, 300]) {
        const data = Buffer.from(encodeShardCommand(parseCommand('put a 1'), { authRevision, session }))
        const put = plainPut(data)!
        t.strictSame(put.session, session)
        t.equal(data.toString('latin1', put.keyStart, put.keyEnd), 'a')
        for (let length = 0; length < data.length; length++) t.equal(plainPut(data.subarray(0, length)), null)
      }
    }
  },
)
