import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { KvorumError, type RawStream } from '@kvorum/client'
import { leaseId } from '@kvorum/model'
import { codec, type pb } from '@kvorum/protocol'
import { keepAliveResponses, watchResponses, type Clock, type StreamSource } from '#src/streams.js'
import { pair } from './fakes.js'

const LOST = new KvorumError('ERR_KV_UNAVAILABLE', 'connection dropped', { retryable: true })
const NOBODY = new KvorumError('ERR_KV_NOT_CONNECTED', 'no server can be reached', { retryable: true })
const DENIED = new KvorumError('ERR_KV_PERMISSION_DENIED', 'no')
const EXPIRED = { created: true, canceled: true, cancel_reason: 'invalid auth token' }

/** In a script: nothing more comes until the stream is canceled. */
const SILENCE = {}

/** Streams that answer from a script, one after the other; an Error is how a stream ends. */
function source(
  message: 'etcdserverpb.WatchResponse' | 'etcdserverpb.LeaseKeepAliveResponse',
  scripts: readonly (readonly (object | Error)[] | Error)[],
) {
  const sent: unknown[][] = []
  const open: StreamSource['stream'] = async () => {
    const script = scripts[sent.length] ?? new Error('no more streams')
    const requests: unknown[] = []
    sent.push(requests)
    if (script instanceof Error) throw script
    let cancel = (): void => undefined
    const canceled = new Promise<void>(resolve => (cancel = resolve))
    const stream: RawStream<never, never> = {
      send: request => void requests.push(request),
      halfClose: () => undefined,
      cancel,
      renewsToken: reason => reason === EXPIRED.cancel_reason,
      [Symbol.asyncIterator]: async function* () {
        for (const each of script) {
          if (each instanceof Error) throw each
          if (each === SILENCE) throw await canceled.then(() => LOST)
          yield codec(message).fromJson(each) as never
        }
      },
    }
    return stream as never
  }
  return { sent, source: { stream: open } }
}

const event = (revision: number): object => ({
  kv: pair('k', `v${revision}`, { mod_revision: String(revision) }),
})
const created = (revision: number): object => ({ created: true, header: { revision: String(revision) } })
const revisions = (response: pb.WatchResponse): (number | undefined)[] =>
  response.events.map(each => each.kv?.mod_revision)

async function collect(responses: AsyncIterable<pb.WatchResponse>) {
  const seen: (number | undefined)[] = []
  let failure: unknown = null
  try {
    for await (const response of responses) seen.push(...revisions(response))
  } catch (error) {
    failure = error
  }
  return { seen, failure }
}

t.test('a watch goes on where it was when its server is lost', async t => {
  const { source: streams, sent } = source('etcdserverpb.WatchResponse', [
    [created(4), { events: [event(5), event(6)] }, LOST],
    [created(8), LOST],
    [created(9), { events: [event(6), event(7)] }, { events: [event(8)] }, { canceled: true }],
  ])
  const { seen, failure } = await collect(watchResponses(streams, { key: Buffer.from('k') }))
  t.strictSame(seen, [5, 6, 7, 8], 'nothing twice, nothing left out')
  t.equal(failure, null, 'a cancellation by the server is the end, not a failure')
  t.match(sent, [
    [{ create_request: { start_revision: 0 } }],
    [{ create_request: { start_revision: 7 } }],
    [{ create_request: { start_revision: 7 } }],
  ])
})

t.test('a watch without events goes on from where it was created', async t => {
  const { source: streams, sent } = source('etcdserverpb.WatchResponse', [
    [created(4), LOST],
    [created(9), { canceled: true }],
  ])
  await collect(watchResponses(streams, { key: Buffer.from('k') }))
  t.match(sent[1], [{ create_request: { start_revision: 5 } }], 'what happened meanwhile is not lost')
})

t.test('a watch ends if one new token after another is refused', async t => {
  const refusals = Array.from({ length: 11 }, () => [EXPIRED])
  const { source: streams, sent } = source('etcdserverpb.WatchResponse', [
    [EXPIRED],
    [created(4), LOST],
    ...refusals,
  ])
  const reasons: string[] = []
  for await (const response of watchResponses(streams, { key: Buffer.from('k') }))
    reasons.push(response.cancel_reason)
  t.strictSame(reasons, [EXPIRED.cancel_reason])
  t.equal(sent.length, 13, 'only refusals in a row count')
})

t.test('a watch fails where waiting does not help', async t => {
  for (const error of [NOBODY, DENIED]) {
    const { source: streams, sent } = source('etcdserverpb.WatchResponse', [error])
    t.equal((await collect(watchResponses(streams, { key: Buffer.from('k') }))).failure, error)
    t.equal(sent.length, 1)
  }
  const refused = source('etcdserverpb.WatchResponse', [[{ created: true, canceled: true, watch_id: '-1' }]])
  const responses: pb.WatchResponse[] = []
  for await (const response of watchResponses(refused.source, { key: Buffer.from('k') }))
    responses.push(response)
  t.match(responses, [{ created: true, canceled: true }], 'a refusal is handed on')
})

/** Renews lease 7, with a second for the first answer, on a clock that moves only when there is nothing else to do. */
async function renew(...scripts: Parameters<typeof source>[1]) {
  const { source: streams, sent } = source('etcdserverpb.LeaseKeepAliveResponse', scripts)
  let now = 0
  const clock: Clock = {
    now: () => now,
    sleep: async ms => void (now += ms),
    timer: (ms, callback) => {
      const timer = setImmediate(() => {
        now += ms
        callback()
      })
      return () => clearImmediate(timer)
    },
  }
  const ttls: number[] = []
  let failure: unknown = null
  try {
    for await (const { TTL } of keepAliveResponses(streams, leaseId(7n), 1_000, clock)) ttls.push(TTL)
  } catch (error) {
    failure = error
  }
  return { ttls, failure, sent, now }
}

const [RENEWED, GONE] = [{ ID: '7', TTL: '3' }, { ID: '7' }]

t.test('a lease is renewed until it is gone', async t => {
  const { ttls, sent } = await renew([RENEWED, GONE])
  t.strictSame(ttls, [3, 0])
  t.strictSame(sent, [[{ ID: 7n }, { ID: 7n }]], 'one request per answer')
})

t.test('the pause between renewals may be longer than one timer of Node', async t => {
  const DAY_MS = 86_400_000
  const renewed = { ID: '7', TTL: String((90 * DAY_MS) / 1_000) }
  const { source: streams } = source('etcdserverpb.LeaseKeepAliveResponse', [[renewed, GONE]])
  const renewals = keepAliveResponses(streams, leaseId(7n), 0)
  await renewals.next()
  let pausedMs = 0
  const timers = t.capture(globalThis, 'setTimeout', (callback: () => void, ms: number) =>
    setImmediate(() => {
      pausedMs += ms < 2 ** 31 ? ms : 1
      callback()
    }),
  )
  const cancels = t.capture(globalThis, 'clearTimeout', clearImmediate)
  await renewals.next().finally(timers.restore).finally(cancels.restore)
  t.equal(pausedMs, 30 * DAY_MS)
})

t.test('renewals go on after a lost server, a closed stream and a restart of all servers', async t => {
  const { ttls, failure } = await renew([LOST], [RENEWED, LOST], [RENEWED], NOBODY, [RENEWED, GONE])
  t.strictSame([ttls, failure], [[3, 3, 3, 0], null])
})

t.test('renewals leave a silent server before the lease ends', async t => {
  t.has(await renew([RENEWED, SILENCE], [GONE]), { ttls: [3, 0], failure: null, now: 2_250 })
  t.match(await renew([SILENCE]), { failure: { message: /did not answer the renewal/ }, now: 1_000 })
})

/** The first renewal, with 1000 ms for it, at servers that take turns and answer after these times. */
async function firstRenewal(t: Test, ...delays: number[]) {
  let now = 0
  const timers = new Set<{ readonly at: number; readonly callback: () => void }>()
  const timer: Clock['timer'] = (ms, callback) => {
    const entry = { at: now + ms, callback }
    timers.add(entry)
    return () => void timers.delete(entry)
  }
  const clock: Clock = { now: () => now, timer, sleep: ms => new Promise(resolve => timer(ms, resolve)) }
  let [opened, open] = [0, 0]
  const stream = async () => {
    const delay = delays[opened++ % delays.length]!
    let cancel = (): void => undefined
    const answer = new Promise<void>((resolve, reject) => {
      const forget = timer(delay, resolve)
      cancel = () => (forget(), reject(LOST))
    })
    async function* responses() {
      open++
      try {
        yield await answer.then(() => ({ TTL: 3 }))
      } finally {
        open--
      }
    }
    return { send: () => undefined, cancel, [Symbol.asyncIterator]: responses } as never
  }
  const streams = { servers: delays.length, stream }
  const renewals = keepAliveResponses(streams, leaseId(7n), 1_000, clock)
  let outcome: 'renewed' | 'failed' | null = null
  renewals.next().then(
    () => (outcome = 'renewed'),
    () => (outcome = 'failed'),
  )
  for (await nextTurn(); outcome === null; await nextTurn()) {
    const due = [...timers].sort((a, b) => a.at - b.at)[0]!
    timers.delete(due)
    now = due.at
    due.callback()
  }
  await renewals.return()
  t.strictSame([open, timers.size], [0, 0], 'no stream or timer is left')
  return [outcome, now, opened]
}

t.test('the first renewal asks other servers too, and still waits for a slow one', async t => {
  t.strictSame(await firstRenewal(t, Infinity, 10), ['renewed', 260, 2])
  t.strictSame(await firstRenewal(t, 10, Infinity), ['renewed', 10, 1])
  t.strictSame(await firstRenewal(t, 990), ['renewed', 990, 1])
  t.strictSame(await firstRenewal(t, 990, 990), ['renewed', 990, 4])
  t.strictSame(await firstRenewal(t, Infinity, Infinity), ['failed', 1_000, 4])
})

t.test('a refusal by the second server is reported without waiting for the first', async t => {
  const { source: streams } = source('etcdserverpb.LeaseKeepAliveResponse', [[SILENCE], [DENIED]])
  const timer: Clock['timer'] = (ms, callback) => {
    const immediate = ms < 1_000 ? setImmediate(callback) : undefined
    return () => clearImmediate(immediate)
  }
  const clock = { now: () => 0, sleep: async () => undefined, timer }
  await t.rejects(keepAliveResponses({ ...streams, servers: 2 }, leaseId(7n), 1_000, clock).next(), DENIED)
})

t.test('a first renewal that is not to be retried may take its time', async t => {
  const { source: streams } = source('etcdserverpb.LeaseKeepAliveResponse', [[GONE]])
  const limits: number[] = []
  const timer = (ms: number) => (limits.push(ms), () => undefined)
  await keepAliveResponses(streams, leaseId(7n), 0, {
    now: () => 0,
    sleep: async () => undefined,
    timer,
  }).next()
  t.same(limits, [Infinity])
})

t.test('renewals fail where waiting does not help', async t => {
  const always = Array.from({ length: 50 }, () => [LOST])
  t.has(await renew([RENEWED, LOST], ...always), { failure: LOST, now: 3_000 }, 'the TTL has passed')
  t.has(await renew(...always), { failure: LOST, now: 1_000 }, 'there is no first answer')
  t.has(await renew(NOBODY), { failure: NOBODY, now: 0 }, 'no server was ever reached')
  t.has(await renew([RENEWED, DENIED]), { failure: DENIED, now: 1_000 })
})

/** The watch id is -1 in the answer to a progress request. */
const progress = (revision: number, id = 0): object => ({
  header: { revision: String(revision) },
  watch_id: String(id),
})

/** The revision that a watch asks for after these responses and the loss of its server. */
async function resumed(...responses: object[]) {
  const { source: streams, sent } = source('etcdserverpb.WatchResponse', [
    [created(4), ...responses, LOST],
    [{ canceled: true }],
  ])
  const { seen } = await collect(watchResponses(streams, { key: Buffer.from('k') }))
  return { seen, from: (sent[1]![0] as pb.WatchRequest).create_request?.start_revision }
}

t.test('a quiet watch resumes from its last progress notification', async t => {
  t.strictSame(await resumed(progress(20)), { seen: [], from: 21 })
  t.strictSame(await resumed(progress(20), progress(2)), { seen: [], from: 21 }, 'never from an earlier one')
})

t.test('progress that is reported ahead of events skips none of them', async t => {
  t.strictSame(await resumed(progress(20, -1)), { seen: [], from: 5 })
  t.strictSame(await resumed(progress(20), { events: [event(6)] }), { seen: [6], from: 7 })
})

t.test('every watch asks for progress notifications, but shows them only on request', async t => {
  for (const progress_notify of [false, true]) {
    const { source: streams, sent } = source('etcdserverpb.WatchResponse', [
      [created(4), progress(8), progress(9, -1), { ...progress(10), canceled: true }],
    ])
    const shown: unknown[] = []
    for await (const { header } of watchResponses(streams, { key: Buffer.from('k'), progress_notify }))
      shown.push(header?.revision)
    t.match(sent, [[{ create_request: { progress_notify: true } }]])
    t.strictSame(shown, progress_notify ? [8, 9, 10] : [9, 10])
  }
})
