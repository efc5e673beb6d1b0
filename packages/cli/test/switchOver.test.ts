import { setImmediate as nextTurn } from 'node:timers/promises'
import { KvorumError } from '@kvorum/client'
import { pb } from '@kvorum/protocol'
import t, { type Test } from 'tap'
import type { Connection } from '#src/connection.js'
import type { Io } from '#src/io.js'
import { run } from '#src/run.js'
import { pair, record } from './fakes.js'

interface Outcome {
  readonly status: number
  readonly said: string
  readonly alarmsRaised: number
  readonly pagesRead: number
}

type Request = Partial<pb.RangeRequest & pb.AlarmRequest & pb.LeaseGrantRequest>

/**
 * Switches over between two equal etcds with this many pages of keys, and presses Ctrl-C during the call `name`.
 * `sourceUsers` gives the users of the source each time they are listed.
 */
async function interruptedAt(
  name: string,
  pages: number,
  sourceUsers = (): string[] => [],
): Promise<Outcome> {
  const { io, err } = record({
    answers: {
      'kvorum.v1.Shard/List': new KvorumError('ERR_KV_UNIMPLEMENTED', 'unknown service'),
      'etcdserverpb.KV/Range': { kvs: [pair('k', 'v')] },
    },
  })
  const stop = new AbortController()
  const leases = new Set<bigint | undefined>()
  let [alarmsRaised, pagesRead] = [0, 0]
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    const isSource = options.endpoints[0] === 'source:1'
    let page = 0
    const call = async (called: 'etcdserverpb.KV/Range', request: Request): Promise<object> => {
      const is = (method: string): boolean => called.endsWith(`/${method}`)
      if (is(name)) stop.abort(new Error('stopped by SIGINT'))
      if (is('Alarm') && request.action === pb.AlarmRequestAlarmAction.ACTIVATE) alarmsRaised++
      if (is('LeaseGrant')) leases.add(request.ID)
      if (is('LeaseLeases')) return { leases: [...leases].map(ID => ({ ID })) }
      if (is('UserList') && isSource) return { users: sourceUsers() }
      const answer = await connection.call(called, request)
      if (!is('Range')) return answer
      if (request.count_only !== true) pagesRead = Math.max(pagesRead, ++page)
      return { ...answer, header: { revision: 7, cluster_id: isSource ? 1n : 2n }, more: page < pages }
    }
    return { ...connection, call } as Connection
  }
  const own: Io = { ...io, connect, interruption: () => stop.signal, pause: () => nextTurn() }
  const status = await run(own, ['switch-over', 'there:1', '--endpoints=source:1'])
  return { status, said: err(), alarmsRaised, pagesRead }
}

t.test('a switch-over that is interrupted during its checks does not stop writes to the source', async t => {
  t.match(await interruptedAt('UserList', 1), { status: 1, said: /stopped by SIGINT/, alarmsRaised: 0 })
})

t.test('an interrupt does not wait for the end of the comparison', async t => {
  const outcome = await interruptedAt('Range', 100)
  t.match(outcome, { status: 1, said: /stopped by SIGINT/, alarmsRaised: 0 })
  t.ok(outcome.pagesRead < 100, `${outcome.pagesRead} pages were read`)
})

t.test('a user who is added while the destination catches up stops the switch-over', async t => {
  let lists = 0
  const outcome = await interruptedAt('no call', 1, () => (lists++ === 0 ? [] : ['late']))
  t.match(outcome, { status: 1, said: /user late exists only in the source/, alarmsRaised: 0 })
})

const never = (): Promise<never> => new Promise(() => {})

/**
 * Returns the time on the test's clock at which a switch-over with a --catch-up-timeout of 10 s gives up. The second
 * listing of users ends after 8 s, with `failure` if there is one. Then the source has a write that never arrives.
 */
async function givesUpAt(t: Test, failure: Error | null): Promise<number> {
  const { io, err } = record({
    answers: { 'kvorum.v1.Shard/List': new KvorumError('ERR_KV_UNIMPLEMENTED', 'unknown service') },
  })
  const leases = new Set<bigint | undefined>()
  let [clock, lists] = [0, 0]
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    const isSource = options.endpoints[0] === 'source:1'
    const call = async (called: 'etcdserverpb.KV/Range', request: Request): Promise<object> => {
      const is = (method: string): boolean => called.endsWith(`/${method}`)
      if (is('LeaseGrant')) leases.add(request.ID)
      if (is('LeaseLeases')) return { leases: isSource ? [] : [...leases].map(ID => ({ ID })) }
      if (is('UserList') && isSource && ++lists === 2) {
        clock = 8_000
        if (failure !== null) throw failure
      }
      const answer = await connection.call(called, request)
      if (!is('Range')) return answer
      const isAhead = isSource && lists >= 2
      return { ...answer, header: { revision: isAhead ? 8 : 7, cluster_id: isSource ? 1n : 2n } }
    }
    const watch = (): object => ({ [Symbol.asyncIterator]: () => ({ next: never }) })
    return { ...connection, call, watch } as Connection
  }
  const now = (): number => (clock += lists >= 2 ? 250 : 0)
  const pause = (): Promise<void> => (failure !== null && lists === 2 ? nextTurn() : never())
  const { signal } = new AbortController()
  const own: Io = { ...io, connect, now, interruption: () => signal, pause }
  t.equal(await run(own, ['switch-over', 'there:1', '--endpoints=source:1', '--catch-up-timeout=10s']), 1)
  t.match(err(), /did not catch up within --catch-up-timeout/)
  return clock
}

t.test('both catch-ups share one --catch-up-timeout', async t => {
  const clock = await givesUpAt(t, null)
  t.ok(clock > 10_000 && clock < 15_000, `it gave up at ${clock} ms on the test's clock`)
})

t.test('a retry after a lost connection gets only the rest of --catch-up-timeout', async t => {
  const clock = await givesUpAt(
    t,
    new KvorumError('ERR_KV_UNAVAILABLE', 'connection lost', { retryable: true }),
  )
  t.ok(clock > 10_000 && clock < 15_000, `it gave up at ${clock} ms on the test's clock`)
})

/** What is said about a destination with these shards and this revision, whose source is an etcd at revision 7. */
async function refusalOf(shards: readonly object[], revision: number): Promise<string> {
  const source = record({
    answers: {
      'kvorum.v1.Shard/List': new KvorumError('ERR_KV_UNIMPLEMENTED', 'unknown service'),
      'etcdserverpb.KV/Range': { header: { cluster_id: '1', revision: 7 } },
    },
  })
  const { io, err } = record({
    answers: {
      'kvorum.v1.Shard/List': { shards },
      'etcdserverpb.KV/Range': { header: { cluster_id: '2', revision } },
    },
  })
  const connect: Io['connect'] = options =>
    (options.endpoints[0] === 'source:1' ? source.io : io).connect(options)
  await run({ ...io, connect, pause: () => nextTurn() }, ['switch-over', 'there:1', '--endpoints=source:1'])
  return err()
}

t.test('the advice for a destination that skips revisions names the flags of a restore', async t => {
  t.match(await refusalOf([{}, {}], 7), 'Restore it without --split-keys and --replicas')
  t.match(await refusalOf([{}], 10_001), /ahead of the source.*after a split or with --replicas/s)
})
