import { KvorumError } from '@kvorum/client'
import type { Operation, RegisterOp, RegisterResult } from '@kvorum/sim'
import t from 'tap'
import { checkLease, type LeaseEvent } from './check/lease.js'
import { checkSameLines } from './check/lines.js'
import { checkLock, type FencedWrite } from './check/lock.js'
import { checkRegister } from './check/register.js'
import { checkSession } from './check/session.js'
import { checkSet, type SetCall } from './check/set.js'
import { parseOptions } from './options.js'
import { demandProgress, demandVerdict } from './workloads/demands.js'
import { Round } from './workloads/rounds.js'
import type { Workload } from './workloads/workload.js'

/** What a checker found, and the only problem that it must find; null for a correct history. */
type Case = readonly [found: Iterable<string>, expected: RegExp | null]

function testChecker(name: string, cases: Readonly<Record<string, Case>>): void {
  t.test(name, async t => {
    for (const [what, [found, expected]] of Object.entries(cases))
      t.matchOnly([...found], expected === null ? [] : [expected], what)
  })
}

/** Sent at `call`, and answered one time unit later. */
const answered = <Op, Result>(call: number, op: Op, result: Result): Operation<Op, Result> => ({
  client: call,
  id: call,
  call,
  return: call + 1,
  op,
  outcome: 'ok',
  result,
})

type SetOperation = Operation<SetCall, number[]>
const added: SetOperation = answered(10, { kind: 'add', element: 7 }, [])
const unanswered: SetOperation = { ...added, outcome: 'unknown', result: null, return: Infinity }
const refused: SetOperation = { ...added, outcome: 'fail', result: null }
const readSet = (call: number, elements: number[]): SetOperation => answered(call, { kind: 'read' }, elements)

testChecker('set', {
  'a concurrent read may miss an add': [checkSet([added, readSet(11, []), readSet(20, [7])]), null],
  'an unanswered add may happen late': [checkSet([unanswered, readSet(20, []), readSet(30, [7])]), null],
  'acknowledged and lost': [checkSet([added, readSet(20, [])]), /7 is lost/],
  'a stale read': [checkSet([added, readSet(20, []), readSet(30, [7])]), /lost in read 20/],
  'seen and then lost': [checkSet([unanswered, readSet(20, [7]), readSet(30, [])]), /lost in read 30/],
  'refused but applied': [checkSet([refused, readSet(20, [7])]), /was refused/],
  'never added': [checkSet([readSet(20, [7])]), /before it was added/],
  'read too early': [checkSet([readSet(0, [7]), added]), /before it was added/],
})

const writeThenRead = (value: number | null): Operation<RegisterOp, RegisterResult>[] => [
  answered(0, { kind: 'write', key: 'k', value: 1 }, { kind: 'write' }),
  answered(10, { kind: 'read', key: 'k' }, { kind: 'read', value }),
]

testChecker('register', {
  correct: [checkRegister(writeThenRead(1)), null],
  'a stale read': [checkRegister(writeThenRead(null)), /not linearizable/],
  'a search that is cut short': [checkRegister(writeThenRead(1), 1), /gave up/],
})

const renewed = (until: number): LeaseEvent => ({ kind: 'renewed', until })
const read = (time: number, keys: number): LeaseEvent => ({ kind: 'read', time, keys })
const lease = (...events: LeaseEvent[]): Iterable<string> =>
  checkLease({ name: 'a', keys: 3, events: [renewed(100), ...events] })

testChecker('lease', {
  'it may expire late': [lease(read(150, 3), read(200, 0)), null],
  'an unanswered revoke may end it': [lease({ kind: 'revoking' }, read(10, 3), read(20, 0)), null],
  'expired early': [lease(read(90, 0)), /10 ms early/],
  'a renewal is forgotten': [lease(renewed(180), read(150, 0)), /30 ms early/],
  'keys go one by one': [lease(read(110, 1), read(120, 0)), /only 1 of 3/],
  'keys come back': [lease(read(110, 0), read(120, 3)), /keys after it ended/],
  'keys survive a revoke': [
    lease({ kind: 'revoking' }, { kind: 'revoked' }, read(10, 3)),
    /keys after it ended/,
  ],
  'renewed too late': [lease(read(110, 0), renewed(300)), /renewed after/],
  'it never ends': [lease(read(9_000, 3)), /never expired/],
})

const FIRST: FencedWrite = { token: 5, revision: 10, read: 0, replaced: 0, afterRelease: false }
const lock = (second: Partial<FencedWrite>, counter = 2): Iterable<string> =>
  checkLock([{ ...FIRST, token: 6, revision: 20, read: 1, replaced: 1, ...second }, FIRST], counter)

testChecker('lock', {
  correct: [lock({}), null],
  'unanswered increments may count': [lock({ read: 2, replaced: 2 }, 4), null],
  'an old token': [lock({ token: 4 }), /after one with token 5/],
  'two holders at once': [lock({ read: 0 }), /had read 0/],
  'a write after the release': [lock({ afterRelease: true }), /released/],
  'an increment is lost': [lock({ read: 0, replaced: 0 }), /back at 0/],
  'the last increment is lost': [lock({}, 1), /ends at 1/],
})

const stored = new Map([
  ['once', { version: 1, modRevision: 5 }],
  ['twice', { version: 2, modRevision: 5 }],
])
const session = (keys: string[], answers: number[]): Iterable<string> =>
  checkSession({ keys, answers }, stored)

testChecker('session', {
  correct: [session(['once'], [5, 5]), null],
  'an unanswered write may be missing': [session(['missing'], []), null],
  'applied twice': [session(['twice'], [5, 5]), /2 times/],
  'different answers': [session(['once'], [5, 6]), /answers were 5, 6/],
  lost: [session(['missing'], [5]), /is lost/],
  'applied in part': [session(['once', 'missing'], []), /not written together/],
})

const watch = (...seen: string[]): Iterable<string> => checkSameLines('it', seen, ['a', 'b'])

testChecker('watch', {
  correct: [watch('a', 'b'), null],
  'an event is missing': [watch('a'), /nothing instead of b/],
  'an event is repeated': [watch('a', 'b', 'b'), /b instead of nothing/],
  'out of order': [watch('b', 'a'), /b instead of a/],
})

t.test('calls are recorded with the outcome that the client was told', async t => {
  const round = new Round<string, number>(0)
  await round.record('answered', async () => 1)
  await round.record('no effect', async () => null)
  for (const indeterminate of [false, true])
    await t.rejects(
      round.record('error', () => Promise.reject(new KvorumError('ERR_KV_TIMEOUT', '', { indeterminate }))),
    )
  t.strictSame(
    round.history.map(({ outcome }) => outcome),
    ['ok', 'fail', 'fail', 'unknown'],
  )
})

t.test('a workload fails if it does too little, or if its check does not finish', async t => {
  const idle: Workload = {
    progress: () => 100,
    check: async () => ({ checked: 2, problems: [], history: null }),
    close: async () => undefined,
  }
  await t.rejects(demandProgress(new Map([['idle', idle]]), 'now', 1), /too little progress now: idle/)
  t.match(await demandVerdict(idle), { problems: [/only 2 operations/] })
  t.match(await demandVerdict({ ...idle, check: () => new Promise(() => undefined) }, 1), {
    problems: [/timed out/],
  })
  t.match(await demandVerdict({ ...idle, check: () => Promise.reject(new Error('down')) }), {
    problems: [/down/],
  })
})

t.test('options', async t => {
  t.strictSame(parseOptions(['--only=power', '--seed=7', '--seconds=60']), {
    help: false,
    names: ['power'],
    seed: 7,
    seconds: 60,
  })
  t.throws(() => parseOptions(['--only=flood']), /no scenario "flood"/)
  t.throws(() => parseOptions(['--seconds=1m']), /--seconds must be a whole number/)
})
