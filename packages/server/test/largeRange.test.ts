import { createServer, type AddressInfo } from 'node:net'
import { codec, rpcNamed, toClientRequest, toHeader, toResponse, type Init, type pb } from '@kvorum/protocol'
import { SILENT } from '@kvorum/server'
import { replyOf, type ClientRequest, type ClientResult } from '@kvorum/model'
import t, { type Test } from 'tap'
import { closeEdge, createEdge, edgeLimits, type Edge } from '#src/edge/edge.js'
import { PageRoom } from '#src/edge/pageRoom.js'
import { createGrpc } from '#src/grpc/front.js'
import { LargeRange } from '#src/rpc/largeRange.js'
import { range } from '#src/rpc/range.js'
import { bytes, Caller, fails, withServer } from './caller.js'
import { FakeNode } from './fakeNode.js'
import { configOf, until, type Running } from './harness.js'

const RANGE = 'etcdserverpb.KV/Range'
const PUT = 'etcdserverpb.KV/Put'
const { path } = rpcNamed(RANGE)
const REQUEST = codec('etcdserverpb.RangeRequest')
const RESPONSE = codec('etcdserverpb.RangeResponse')
const ALL = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) }
const KEYS = 60
const OPTIONS = [
  { limit: 3 },
  { limit: 50 },
  { limit: KEYS },
  { keys_only: true },
  { revision: 5 },
  // Read as a whole, and sent in pages.
  { sort_order: 2, sort_target: 2 },
  { max_create_revision: 50 },
]
/** Some are passed on as they are, some are copied. */
const VALUES = [400_000, 1_500, 0, 160_000]

async function fill(caller: Caller): Promise<void> {
  for (let i = 0; i < KEYS; i++)
    await caller.call(PUT, { key: bytes(`k${i}`), value: Buffer.alloc(VALUES[i % 4]!, i) })
}

/** The answer as one message, by way of the messages. */
async function wholeOf(node: FakeNode, options: Init<pb.RangeRequest> = {}): Promise<Uint8Array> {
  const message = REQUEST.decode(REQUEST.encode({ ...ALL, ...options }))
  const prepared = toClientRequest(RANGE, message)
  const answer = prepared.ok ? await node.request(prepared.value.request) : prepared
  if (!answer.ok) throw new Error(answer.error.code)
  const header = toHeader({ cluster: node.cluster, member: node.self }, answer.value.header)
  return RESPONSE.encode(toResponse(header, replyOf(answer.value)) as never)
}

const isPageRead = (request: ClientRequest): boolean =>
  request.kind === 'read' && request.pageBytes !== undefined

/** Calls `before` in front of every page that is read. */
function beforePages(node: FakeNode, before: (page: number) => Promise<ClientResult | null>): void {
  const request = node.request.bind(node)
  let pages = 0
  node.request = async (asked, options) =>
    (isPageRead(asked) ? await before(++pages) : null) ?? request(asked, options)
}

t.test('one message of many pages, with other calls between them', t =>
  withServer(t, async (caller, { node, url }) => {
    await fill(caller)
    const whole = await wholeOf(node)
    let release = (): void => {}
    const other = new Promise<void>(resolve => (release = resolve))
    let reached = 0
    beforePages(node, async page => {
      reached = page
      if (page === 3) await other
      return null
    })
    const large = caller.bytes(path, REQUEST.encode(ALL))
    await until(() => reached === 3, 'the third page')
    t.equal((await caller.call(RANGE, { key: bytes('k1') })).count, 1)
    release()
    t.ok((await large).equals(whole), 'the same bytes as in one piece')
    for (const countsAll of [true, false]) {
      node.countsAll = countsAll
      for (const options of countsAll ? OPTIONS : OPTIONS.slice(0, 2)) {
        const one = await wholeOf(node, options)
        const inPages = await caller.bytes(path, REQUEST.encode({ ...ALL, ...options }))
        t.ok(inPages.equals(one), JSON.stringify(options))
      }
    }
    const body = JSON.stringify({ key: 'AA==', range_end: 'AA==' })
    const json = await fetch(`${url}/v3/kv/range`, { method: 'POST', body })
    t.strictSame(await json.json(), RESPONSE.toJson(RESPONSE.decode(whole)))
  }),
)

t.test('a client that gives up ends the reading', t =>
  withServer(t, async (caller, { node }) => {
    await fill(caller)
    let pages = 0
    let gone = false
    const request = node.request.bind(node)
    node.request = async (asked, options) => {
      if (isPageRead(asked) && ++pages === 3) {
        call.cancel()
        await new Promise<void>(resolve => options!.signal!.addEventListener('abort', () => resolve()))
        gone = true
      }
      return request(asked, options)
    }
    const call = caller.begin(RANGE, ALL)
    await fails(t, call.answer, 1, /./)
    await until(() => gone, 'the end of the call')
    t.equal((await caller.call(RANGE, { key: bytes('k1') })).count, 1)
    t.equal(pages, 3)
  }),
)

interface Narrow {
  readonly node: FakeNode
  readonly edge: Edge
  readonly caller: Caller
  readonly time: { now: number }
}

const ROOM = { atOnceMax: 1, bytesMax: 5_000_000, idleMs: 1_000 }

/** A server with room for few pages only. */
async function narrow(t: Test, work: (narrow: Narrow) => Promise<void>): Promise<void> {
  const node = new FakeNode()
  const time = { now: 0 }
  const pages = new PageRoom(ROOM, () => time.now)
  const edge = { ...createEdge(node, edgeLimits(configOf()), SILENT, 1000, t.testdir()), pages }
  const front = createGrpc(edge)
  const listener = createServer(socket => front.accept(socket))
  await new Promise<void>(resolve => listener.listen(0, '127.0.0.1', resolve))
  const caller = new Caller({ port: (listener.address() as AddressInfo).port } as Running)
  try {
    await fill(caller)
    await work({ node, edge, caller, time })
  } finally {
    caller.client.close()
    front.close()
    listener.close()
    closeEdge(edge)
  }
}

async function begin(edge: Edge): Promise<LargeRange> {
  const meta = { session: '' } as never
  const signal = new AbortController().signal
  const message = REQUEST.decode(REQUEST.encode(ALL))
  const answer = await range(edge, message, { meta, signal })
  if (!answer.ok || !(answer.value instanceof LargeRange)) throw new Error('no large answer')
  return answer.value
}

async function contentOf(answer: LargeRange, between: () => void = () => {}): Promise<Buffer> {
  const pieces = [answer.head]
  for await (const pairs of answer.pairs()) {
    pieces.push(...pairs)
    between()
  }
  answer.close()
  const content = Buffer.concat([...pieces, answer.tail])
  if (content.length !== answer.length)
    throw new Error(`${content.length} bytes, ${answer.length} were announced`)
  return content
}

t.test('what there is no room for is read again when its turn to be sent has come', t =>
  narrow(t, async ({ edge, node, caller, time }) => {
    const whole = await wholeOf(node)
    t.ok(whole.length > 1.5 * ROOM.bytesMax)
    const first = await begin(edge)
    const second = await begin(edge)
    const kept = edge.pages.bytes
    t.ok(kept > 0 && kept <= ROOM.bytesMax, `${kept} bytes are kept`)
    const read = node.seen.length
    t.ok((await contentOf(second)).equals(whole))
    t.ok(node.seen.length - read > 2)
    const held: number[] = []
    t.ok((await contentOf(first, () => held.push(edge.pages.bytes))).equals(whole))
    t.ok(held.every(bytes => bytes <= ROOM.bytesMax))
    t.equal(edge.pages.bytes, 0)

    // A client that has stopped reading makes room for others, and still gets everything.
    const idle = await begin(edge)
    const pairs = idle.pairs()
    await pairs.next()
    time.now += ROOM.idleMs
    const before = edge.pages.bytes
    const other = await begin(edge)
    t.ok(edge.pages.bytes >= before)
    let rest = 0
    for await (const more of pairs) rest += more.length
    t.ok(rest > 0)
    idle.close()
    other.close()
    t.equal(edge.pages.bytes, 0)
    t.ok((await caller.bytes(path, REQUEST.encode(ALL))).length > ROOM.bytesMax)
    t.equal(edge.pages.bytes, 0)
  }),
)

t.test('a client that does not even take the head of its answer makes room for others', t =>
  narrow(t, async ({ edge, node, time }) => {
    const whole = await wholeOf(node)
    const readsFor = async (answer: LargeRange): Promise<number> => {
      const before = node.seen.length
      t.ok((await contentOf(answer)).equals(whole))
      return node.seen.length - before
    }
    const alone = await readsFor(await begin(edge))
    const stalled = await begin(edge)
    time.now += ROOM.idleMs
    t.equal(await readsFor(await begin(edge)), alone)
    t.ok((await readsFor(stalled)) > alone)
    t.equal(edge.pages.bytes, 0)
  }),
)

t.test('between two pages the process does something else, however fast they are taken', t =>
  narrow(t, async ({ edge }) => {
    const answer = await begin(edge)
    let rounds = 0
    let over = false
    const count = (): void => {
      rounds++
      if (!over) setImmediate(count)
    }
    setImmediate(count)
    const seen: number[] = []
    for await (const pairs of answer.pairs()) if (pairs.length > 0) seen.push(rounds)
    over = true
    answer.close()
    t.ok(seen.length > 3)
    t.equal(new Set(seen).size, seen.length, 'a round for each page at least')
  }),
)

t.test('history that goes away under a large range', t =>
  narrow(t, async ({ edge, node, caller }) => {
    const gone: ClientResult = { ok: false, error: { code: 'compacted', outcome: 'notApplied' } }
    let pages = 0
    let isGone = (_page: number): boolean => false
    beforePages(node, () => Promise.resolve(isGone(++pages) ? gone : null))
    const whole = await begin(edge)
    whole.close()
    const all = pages

    // It was nobody's wish to read that revision: a newer one does.
    isGone = page => page === all + 3
    const anew = await begin(edge)
    t.equal(anew.end.count, KEYS)
    anew.close()
    t.equal(pages, 2 * all + 3)

    isGone = () => pages % 3 === 0
    const asked = REQUEST.encode({ ...ALL, revision: node.revision })
    await fails(t, caller.bytes(path, asked), 11, /compacted/)

    // Half of the message has been sent.
    pages = 0
    isGone = page => page > all
    await fails(t, caller.bytes(path, REQUEST.encode(ALL)), 14, /./)
    t.equal(edge.pages.bytes, 0)
  }),
)
