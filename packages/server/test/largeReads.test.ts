import { setImmediate as nextRound } from 'node:timers/promises'
import {
  DEFERRED,
  leaseId,
  LIMITS,
  ok,
  plainAnswer,
  pointRange,
  rangeOp,
  refuse,
  utf8,
  type ClientResult,
} from '@kvorum/model'
import t from 'tap'
import { LargeReads, type ReadOptions } from '#src/edge/bursts/largeReads.js'
import { SharedPages } from '#src/edge/bursts/sharedPages.js'
import { SharedReads, type ReadRequest } from '#src/edge/bursts/sharedReads.js'
import { FakeNode } from './fakeNode.js'
import { until } from './harness.js'

const readOf = (key: string): ReadRequest => ({
  kind: 'read',
  op: rangeOp(pointRange(utf8(key))),
  serializable: false,
})
const READ = readOf('k')

function found(revision: number, bytes: number): ClientResult {
  const kv = {
    key: utf8('k'),
    value: new Uint8Array(bytes),
    create: 1,
    mod: 1,
    version: 1,
    lease: leaseId(0n),
  }
  return ok(
    plainAnswer(
      { revision, term: 1 },
      { kind: 'op', op: { kind: 'range', kvs: [kv], more: false, count: 1 } },
    ),
  )
}

async function outcome(answer: Promise<ClientResult>): Promise<number | string> {
  const result = await answer
  return result.ok ? result.value.header.revision : result.error.code
}

/** Every read sees the next revision. One result fits `keptBytesMax` by default. */
function sharing(keptBytesMax = 1_500): SharedReads {
  let revision = 0
  return new SharedReads(async () => found(++revision, 1_000), keptBytesMax)
}

t.test('a result is shared only with readers that came before the read began', async t => {
  const shared = sharing()
  const [first, second] = [shared.join(READ, null), shared.join(READ, null)]
  const begun = first.result()
  const late = shared.join(READ, null)
  t.equal(await outcome(begun), 1)
  first.leave()
  t.equal(await outcome(second.result()), 1)
  t.equal(await outcome(late.result()), 2)
})

t.test('reads that differ share nothing', async t => {
  const shared = sharing(Infinity)
  const requests: ReadRequest[] = [
    READ,
    readOf('other'),
    { ...READ, op: rangeOp(pointRange(utf8('k')), { revision: 5 }) },
    { ...READ, serializable: true },
    { ...READ, maxAgeMs: 5 },
    { ...READ, pageBytes: 5 },
    { ...READ, authority: { fence: 1, writable: null } },
    { ...READ, authority: { fence: 2, writable: null } },
  ]
  const readers = requests.map(request => shared.join(request, null))
  t.equal(new Set(await Promise.all(readers.map(reader => outcome(reader.result())))).size, requests.length)
})

t.test('results are kept as far as there is room, which comes back when their readers leave', async t => {
  const shared = sharing()
  const readers = [101, 102, 103, 104, 105].map(revision => shared.join(READ, found(revision, 1_000)))
  const next = (at: number): Promise<number | string> => outcome(readers[at]!.result())
  t.strictSame([await next(0), await next(1), await next(2)], [101, 1, 2])
  readers[0]!.leave()
  t.strictSame([await next(3), await next(4)], [3, 3])
  for (const reader of readers.slice(1)) reader.leave()
  t.equal(await outcome(shared.join(READ, found(106, 1_000)).result()), 106)
})

t.test('a failure is not kept for later readers', async t => {
  const results = [refuse('timeout'), found(1, 10)]
  const shared = new SharedReads(async () => results.shift()!, Infinity)
  const [first, second] = [shared.join(READ, null), shared.join(READ, null)]
  t.strictSame([await outcome(first.result()), await outcome(second.result())], ['timeout', 1])
})

t.test('later pages are shared during a burst, within a limit, but failures are not', async t => {
  const pages = new SharedPages<{ length: number }>()
  const reads: string[] = []
  const get = (name: string, keeps = true): Promise<unknown> =>
    pages.get(name, async () => ok({ length: LIMITS.sharedPagesBytesMax / 3 + reads.push(name) }), keeps)
  await get('a', false)
  await Promise.all([get('a'), get('a'), get('a', false)])
  for (const name of 'bacba') await get(name)
  t.equal(reads.join(''), 'aabca')
  t.match(await Promise.all([pages.get('d', async () => refuse('canceled'), true), get('d')]), [
    { ok: false },
    { ok: true },
  ])
})

/** A client whose responses stay unsent until `readsAll`. */
class Connection {
  readonly #unsent: (() => void)[] = []

  call(signal = new AbortController().signal): ReadOptions {
    return { signal, recipient: { connection: this, whenOver: told => void this.#unsent.push(told) } }
  }

  readsAll(): void {
    for (const told of this.#unsent.splice(0)) told()
  }
}

function queueOver(results: ClientResult[]): LargeReads {
  const node = Object.assign(new FakeNode(), { request: async () => results.shift()! })
  return new LargeReads(node, { pendingRequestsMax: 2, requestTimeoutMs: 1_000 })
}

const LARGE = LIMITS.largeReadBytes
const FILLING = LIMITS.connectionResponsesBytesMax

t.test('large reads wait until their client has read earlier responses; nothing else waits', async t => {
  const reads = queueOver(
    [FILLING, LARGE, LARGE, LARGE, 10, LARGE, LARGE].map((bytes, at) => found(at + 1, bytes)),
  )
  const ask = (options?: ReadOptions): Promise<number | string> => outcome(reads.node.request(READ, options))
  const [slow, gone] = [new Connection(), new AbortController()]
  t.equal(await ask(slow.call()), 1)
  const [queued, cancelled] = [ask(slow.call()), ask(slow.call(gone.signal))]
  t.equal(await ask(slow.call()), 'tooManyRequests', 'the queue is full')
  t.equal(await ask(slow.call()), 5, 'a small read')
  t.equal(await ask(new Connection().call()), 6, 'another client')
  t.equal(await ask(), 7, "the server's own read")
  gone.abort()
  t.equal(await cancelled, 'canceled')
  await nextRound()
  t.equal(reads.queued, 1)
  slow.readsAll()
  t.equal(await queued, 2)
  t.equal(reads.queued, 0)
})

t.test('deferred reads are asked again, but rejected ones are not', async t => {
  const { node } = queueOver([DEFERRED, DEFERRED, refuse('tooManyRequests'), found(1, LARGE)])
  const answers = [1, 2, 3].map(() => outcome(node.request(READ, new Connection().call())))
  t.strictSame(await Promise.all(answers), [1, 1, 'tooManyRequests'])
})

t.test('a call that reads again does not wait for its own share', async t => {
  const { node } = queueOver([found(1, FILLING), found(2, LARGE)])
  const call = new Connection().call()
  await node.request(READ, call)
  t.equal(await outcome(node.request(READ, call)), 2)
})

t.test('slow reads do not pile up in the node', async t => {
  const asked: (() => void)[] = []
  const request = (): Promise<ClientResult> => new Promise(resolve => asked.push(() => resolve(found(1, 1))))
  const reads = new LargeReads(Object.assign(new FakeNode(), { request }), {
    pendingRequestsMax: 100,
    requestTimeoutMs: 1_000,
  })
  let granted = 0
  const answers = Array.from({ length: LIMITS.largeReadsMax + 1 }, (_, at) =>
    reads.admit(readOf(`${at}`), DEFERRED, {
      recipient: { connection: {}, whenOver: () => void granted++ },
      signal: undefined,
    }),
  )
  await until(() => granted === answers.length, 'the first shares to count as slow')
  t.equal(asked.length, LIMITS.largeReadsMax)
  for (const answer of asked.splice(0)) answer()
  await until(() => asked.length === 1, 'the last read')
  asked[0]!()
  t.ok((await Promise.all(answers)).every(result => result.ok))
})
