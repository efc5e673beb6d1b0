import t, { type Test } from 'tap'
import type { WatchEvent } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import { NOTHING } from '#src/quotas/amount.js'
import { Tally } from '#src/quotas/tally.js'
import { bytes, Caller } from './caller.js'
import { refusal, run } from './configuration.js'
import { withHistory } from './keys.js'
import { numbersFrom } from './numbers.js'
import { counted } from './quotaUse.js'

t.setTimeout(120_000)

const quotasOf = (text: string) => run([`--quotas=${text}`]).config.quotas

t.test('sizes and kinds as people write them', async t => {
  const mostOf = (size: string) => quotasOf(`prefix:a=${size}`)[0]!.most
  for (const [size, bytes] of [
    ['100', 100],
    ['1_000', 1_000],
    ['2kb', 2_000],
    ['100MB', 1e8],
    ['1.5 GB', 1.5e9],
    ['64MiB', 2 ** 26],
    ['7 bytes', 7],
  ] as const)
    t.strictSame(mostOf(size), { bytes, keys: Infinity }, size)
  t.strictSame(mostOf('10000keys'), { bytes: Infinity, keys: 10_000 })
  t.match(quotasOf('Prefix:/a=b/=1GB, user:ann = 5 Keys,prefix:/a=b/=1key,'), [
    { name: 'prefix:/a=b/', user: null, most: { bytes: 1e9, keys: 1 } },
    { name: 'user:ann', user: 'ann', keys: null, most: { keys: 5 } },
  ])
  t.strictSame(quotasOf(''), [])
})

t.test('what makes no sense is refused with the reason', async t => {
  const refused = (text: string): string => refusal([`--quotas=${text}`])
  for (const wrong of ['team:a=1GB', 'prefix:=1GB', 'user:ann', '/logs/=1GB', '=', 'prefix:a:1GB'])
    t.match(refused(wrong), `--quotas takes entries such as prefix:/logs/=100MB, user:app=1GB or`, wrong)
  for (const size of ['0', '0keys', '', '10XB', '-1', '5 apples', '1e9', '99999999TB', '0.2'])
    t.match(
      refused(`prefix:a=${size}`),
      `--quotas: the limit for prefix:a must be a positive number of bytes or keys`,
      size,
    )
  t.match(refused('prefix:a=1GB,PREFIX:a=5MB'), '--quotas limits the bytes of prefix:a twice.')
  t.match(refused('user:app=1GB,user : app = 5MB'), '--quotas limits the bytes of user:app twice.')
  t.match(refused('user:root=1GB'), 'cannot limit the user root')
  t.match(refused(Array.from({ length: 101 }, (_, i) => `user:u${i}=1`).join()), 'takes 100 quotas at most')
})

const event = (kind: 'put' | 'delete', mod: number, value: string, before: string | null): WatchEvent => {
  const kv = {
    key: bytes('k'),
    create: 1,
    mod,
    version: before === null ? 1 : 2,
    value: bytes(value),
    lease: 0n,
  }
  const old = { ...kv, value: bytes(before ?? '') }
  return { kind, kv, prev: before === null ? null : old } as WatchEvent
}

t.test('writes count from when they are let through until they are seen', async t => {
  const tally = new Tally()
  const [most, five] = [
    { bytes: 20, keys: 3 },
    { bytes: 5, keys: 1 },
  ]
  t.equal(tally.lacks({ bytes: 99, keys: 0 }, most), null, 'nothing is refused before the keys are counted')
  tally.count({ bytes: 10, keys: 1 }, 7)
  for (let i = 0; i < 2; i++) {
    t.equal(tally.lacks(five, most), null)
    tally.begin(five)
  }
  t.equal(tally.lacks(five, most), 'bytes')
  t.equal(tally.lacks({ bytes: 0, keys: 1 }, most), 'keys')
  t.equal(tally.lacks(NOTHING, most), null)
  tally.end(five, null)
  t.equal(tally.lacks(five, most), null, 'one was refused')
  tally.end(five, 8)
  tally.begin(five)
  t.equal(tally.lacks(five, most), 'bytes', 'the other was carried out, and is not seen yet')
  tally.end(five, 9)
  t.ok(tally.change(event('put', 8, 'four', null)))
  tally.see(8)
  t.strictSame(tally.used, { bytes: 15, keys: 2 })
  t.equal(tally.lacks(five, most), 'bytes', 'one is still to come')
  t.ok(tally.change(event('delete', 9, '', 'four')))
  tally.see(9)
  t.strictSame(tally.used, { bytes: 10, keys: 1 })
  t.equal(tally.lacks({ bytes: 10, keys: 2 }, most), null)
  t.notOk(tally.change({ ...event('put', 10, 'x', 'y'), prev: null }), 'what was replaced is not known')
  tally.forget()
  t.equal(tally.used, null)
})

/** What the quota below is to do, by all keys as they are. */
class Naive {
  readonly keys = new Map<string, string>()
  readonly #below = 'q/'
  readonly #most = { bytes: 400, keys: 12 }

  used(keys = this.keys) {
    const mine = [...keys].filter(([key]) => key.startsWith(this.#below))
    return {
      bytes: mine.reduce((sum, [key, value]) => sum + key.length + value.length, 0),
      keys: mine.length,
    }
  }

  after(changes: readonly Change[]): Map<string, string> {
    const keys = new Map(this.keys)
    for (const { from, to, value } of changes)
      if (value !== null) keys.set(from, value)
      else for (const key of keys.keys()) if (key >= from && key < to) keys.delete(key)
    return keys
  }

  /** Whichever branch is taken. */
  mayCome(...branches: readonly (readonly Change[])[]): boolean {
    const now = this.used()
    const grown = branches.map(changes => this.used(this.after(changes)))
    return (['bytes', 'keys'] as const).every(unit => {
      const then = Math.max(...grown.map(each => each[unit]))
      return then <= now[unit] || then <= this.#most[unit]
    })
  }
}

/** Of one key, or with no value of all from `from` to `to`. */
interface Change {
  readonly from: string
  readonly to: string
  readonly value: string | null
}

const KEYS = Array.from(
  { length: 30 },
  (_, at) => `${at % 5 === 0 ? 'other' : 'q'}/${String(at).padStart(2, '0')}`,
).sort()

/** Of a transaction, which may touch each key once. */
function drawChanges(draw: (below: number) => number): Change[] {
  const touched = new Set<string>()
  return Array.from({ length: 1 + draw(3) }, () => {
    const isDelete = draw(3) === 0
    const at = draw(KEYS.length)
    const keys = KEYS.slice(at, at + (isDelete ? 1 + draw(3) : 1))
    if (keys.some(key => touched.has(key))) return null
    for (const key of keys) touched.add(key)
    const value = isDelete ? null : 'v'.repeat(draw(90))
    return { from: keys[0]!, to: `${keys.at(-1)!}\0`, value }
  }).filter(change => change !== null)
}

const operationOf = ({ from, to, value }: Change): Init<pb.RequestOp> =>
  value === null
    ? { request_delete_range: { key: bytes(from), range_end: bytes(to) } }
    : { request_put: { key: bytes(from), value: bytes(value) } }

async function compareWithNaive(t: Test, caller: Caller, seed: number): Promise<unknown> {
  const draw = numbersFrom(seed)
  const naive = new Naive()
  const outcomes = { carriedOut: 0, refused: 0 }
  for (let step = 0; step < 200; step++) {
    const [success, failure] = [drawChanges(draw), drawChanges(draw)]
    const isTaken = draw(2) === 0
    // The key "none" is never there.
    const compare = [{ key: bytes('none'), target: 0, result: 0, version: isTaken ? 0 : 1 }]
    const isSingle = draw(2) === 0 && success[0]!.value !== null
    const branches = isSingle ? [success.slice(0, 1)] : [success, failure]
    const expected = naive.mayCome(...branches)
    const call = isSingle
      ? caller.call('etcdserverpb.KV/Put', { key: bytes(success[0]!.from), value: bytes(success[0]!.value!) })
      : caller.call('etcdserverpb.KV/Txn', {
          compare,
          success: success.map(operationOf),
          failure: failure.map(operationOf),
        })
    const problem = await call.then(
      () => null,
      (error: unknown) => error as Error,
    )
    const what = `seed ${seed}, step ${step}: ${JSON.stringify(branches)} on ${JSON.stringify(naive.used())}`
    if ((problem === null) !== expected) return t.fail(`${what}: ${problem?.message ?? 'carried out'}`)
    if (problem !== null && !/quota exceeded/.test(problem.message))
      return t.fail(`${what}: ${problem.message}`)
    outcomes[problem === null ? 'carriedOut' : 'refused']++
    if (problem !== null) continue
    const taken = naive.after(isSingle || isTaken ? branches[0]! : failure)
    naive.keys.clear()
    for (const [key, value] of taken) naive.keys.set(key, value)
  }
  t.ok(outcomes.carriedOut > 40 && outcomes.refused > 40, JSON.stringify(outcomes))
}

for (const [name, flags] of [
  ['one shard', []],
  ['several shards', ['--initial-split-keys=q/11,q/23']],
] as const)
  t.test(`random writes meet the decisions that a naive sum makes: ${name}`, async t => {
    await using server = await withHistory('--quotas=prefix:q/=400,prefix:q/=12keys', ...flags)
    const caller = new Caller(server)
    t.teardown(() => caller.client.close())
    await counted(server, 'prefix:q/')
    await compareWithNaive(t, caller, 1)
  })
