import t from 'tap'
import { dial, running, until, type Running } from './harness.js'
import { ask, compact, listen, withHistory } from './keys.js'

/** So many watches are open at the node. */
const watching = ({ node }: Running, count: number): Promise<void> =>
  until(
    () => [...node.streams].filter(({ watches }) => watches.size > 0).length === count,
    `${count} watches`,
  )

t.test('a long poll answers with what has changed', async t => {
  await using server = await running()
  await ask(server, 'PUT', '/a', '1')
  const next = ask(server, 'GET', '/a?wait')
  await watching(server, 1)
  await ask(server, 'PUT', '/other', 'x')
  await ask(server, 'PUT', '/a', '2')
  t.match(await next, { status: 200, text: '2' })
  await watching(server, 0)
  t.match(await ask(server, 'GET', '/a?wait&after=2'), { status: 200, text: '2' }, 'it has changed already')
  const gone = ask(server, 'GET', '/a?wait&after=4')
  await watching(server, 1)
  await ask(server, 'DELETE', '/a')
  t.match(await gone, { status: 404, body: { code: 'notFound' } })
  const created = ask(server, 'GET', '/a?wait=600')
  await watching(server, 1)
  await ask(server, 'PUT', '/a', '3')
  t.match(await created, { status: 200, text: '3' })
  const left = new AbortController()
  const given = fetch(`${server.url}/kv/a?wait`, { signal: left.signal })
  await watching(server, 1)
  left.abort()
  await t.rejects(given)
  await watching(server, 0)
})

t.test('a long poll over a prefix leaves nothing out', async t => {
  await using server = await withHistory()
  for (const name of ['x/1', 'y', 'x/2']) await ask(server, 'PUT', `/${name}`, name)
  const seen: unknown[] = []
  let after = 1
  while (seen.length < 2) {
    const { status, body } = await ask(server, 'GET', `/x/?prefix&wait&after=${after}`)
    t.equal(status, 200)
    const { revision, events } = body as { revision: number; events: object[] }
    seen.push(...events)
    after = revision
  }
  t.match(seen, [
    { op: 'put', key: 'x/1', value: 'x/1', revision: 2 },
    { op: 'put', key: 'x/2', value: 'x/2', revision: 4 },
  ])
  const idle = await ask(server, 'GET', `/x/?prefix&wait=1&after=${after}`)
  t.match(idle, { status: 204, text: '' })
  t.equal(idle.headers.get('kvorum-revision'), '4')
})

t.test('a long poll that is behind gets many revisions at once, up to a page', async t => {
  await using server = await withHistory()
  const polled = async (prefix: string, after: number) => {
    const { body } = await ask(server, 'GET', `/${prefix}?prefix&wait&after=${after}`)
    return [body!.revision, (body!.events as unknown[]).length]
  }
  const puts = Array.from({ length: 120 }, (_, at) => ({ op: 'put', key: `x/${at}`, value: '' }))
  for (let revision = 2; revision <= 11; revision++) await ask(server, 'POST', '', { do: puts })
  t.strictSame(await polled('x/', 1), [9, 960], 'whole revisions, up to 1000 changes')
  t.strictSame(await polled('x/', 9), [11, 240])
  for (const size of [1_200_000, 1, 1, 1_200_000]) await ask(server, 'PUT', '/y/a', 'v'.repeat(size))
  t.strictSame(await polled('y/', 11), [12, 1], 'the first revision may be larger than a page')
  t.strictSame(await polled('y/', 12), [14, 2])
})

t.test('waiting and following from where there is no history', async t => {
  await using server = await withHistory()
  for (const value of ['1', '2', '3']) await ask(server, 'PUT', '/a', value)
  await ask(server, 'PUT', '/gone', 'x')
  await ask(server, 'DELETE', '/gone')
  t.match(await ask(server, 'GET', '/gone?wait&after=5'), { status: 404 }, 'deleted since')
  await compact(server, 6)
  for (const path of ['/?prefix&wait&after=3', '/a?watch&after=3', '/gone?wait&after=3'])
    t.match(
      await ask(server, 'GET', path),
      { status: 410, body: { code: 'compacted', next: /Kvorum-Revision/ } },
      path,
    )
  t.match(
    await ask(server, 'GET', '/a?wait&after=2'),
    { status: 200, text: '3' },
    'the key itself says enough',
  )
  for (const path of ['/a?wait&after=99', '/?prefix&wait&after=99', '/a?watch&after=99'])
    t.match(await ask(server, 'GET', path), { status: 400, body: { code: 'futureRevision' } }, path)
})

t.test('a long poll from before a compaction gets the value, which a restore may have set back', async t => {
  await using server = await withHistory()
  for (const name of ['a', 'b', 'b', 'b']) await ask(server, 'PUT', `/${name}`, 'old')
  await compact(server, 4)
  const answer = await ask(server, 'GET', '/a?wait=1&after=3')
  t.match(answer, { status: 200, text: 'old' })
  t.equal(answer.headers.get('kvorum-revision'), '5')
  // The revision of the key itself, and one that is not compacted.
  const waiting = [2, 4].map(after => ask(server, 'GET', `/a?wait=1&after=${after}`))
  t.match(await Promise.all(waiting), [{ status: 204 }, { status: 204 }])
})

t.test('events: each change, and where to go on', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/x/1', 'old')
  const events = listen(server, '/x/?watch&prefix')
  await until(() => events.lastId() === '2', 'the beginning')
  t.strictSame([events.status(), events.type()], [200, 'text/event-stream'])
  const both = [
    { op: 'put', key: 'x/2', value: { base64: '/w==' } },
    { op: 'put', key: 'x/3', value: 'line\nline' },
  ]
  await ask(server, 'POST', '', { do: both })
  await ask(server, 'DELETE', '/x/1')
  await until(() => events.got().length === 3, 'three events')
  t.match(events.got(), [
    { data: both[0], id: '2' },
    { data: both[1], id: '3' },
    { data: { op: 'delete', key: 'x/1', revision: 4 }, id: '4' },
  ])
  events.close()
  const resumed = listen(server, '/x/?watch&prefix&after=1', { 'last-event-id': '3' })
  await until(() => resumed.got().length === 1, 'what came after the last event')
  t.match(resumed.got(), [{ data: { op: 'delete' }, id: '4' }])
  resumed.close()
  const bad = listen(server, '/x/?watch&prefix', { 'last-event-id': 'x' })
  await until(bad.ended, 'the refusal')
  t.equal(bad.status(), 400)
})

t.test('a browser that resumes during an outage gets a stream that ends, so that it tries again', async t => {
  await using server = await running()
  const browser = { accept: 'text/event-stream', 'last-event-id': '1' }
  server.node.refusal = 'noLeader'
  const resumed = listen(server, '/a?watch', browser)
  await until(resumed.ended, 'its end')
  t.same([resumed.status(), resumed.type()], [200, 'text/event-stream'])
  t.match(resumed.got(), [{ event: 'problem', data: { code: 'noLeader' } }])
  for (const [name, value] of Object.entries(browser))
    t.equal((await ask(server, 'GET', '/a?watch', undefined, { [name]: value })).status, 503, `${name} alone`)
  const lasting = await ask(server, 'GET', '/a?watch', undefined, { ...browser, 'last-event-id': 'x' })
  t.equal(lasting.status, 400)
})

t.test('when the server stops, whoever waits is told', async t => {
  const server = await running()
  const events = listen(server, '/a?watch')
  const waiting = ask(server, 'GET', '/a?wait')
  await watching(server, 2)
  await until(() => events.status() === 200, 'the stream')
  await server[Symbol.asyncDispose]()
  t.match(await waiting, { status: 503, body: { code: 'stopped' } })
  await until(events.ended, 'its end')
  t.match(events.got(), [{ event: 'problem', data: { code: 'stopped' } }])
})

t.test('history that is compacted under a stream ends it with the reason', async t => {
  await using server = await running()
  const events = listen(server, '/a?watch')
  await until(() => events.status() === 200, 'the stream')
  const [stream] = server.node.streams
  stream!.deliver({
    kind: 'canceled',
    header: server.node.header,
    watchId: 0,
    reason: '',
    compactRevision: 7,
  })
  await until(events.ended, 'its end')
  t.match(events.got(), [{ event: 'problem', data: { code: 'compacted', compactRevision: 7, status: 410 } }])
})

t.test('a client that does not read its events costs no more and no more memory', async t => {
  await using server = await running()
  const wire = await dial(server.port)
  wire.socket.write('GET /kv/a?watch HTTP/1.1\r\nHost: x\r\n\r\n')
  await until(() => wire.heard().includes('event-stream'), 'the stream')
  wire.socket.pause()
  const [stream] = server.node.streams
  const value = Buffer.alloc(1024 * 1024, 'x')
  for (let writes = 0; writes < 64 && !stream!.closed; writes++) await ask(server, 'PUT', '/a', value)
  t.ok(stream!.closed, 'its watch has ended')
  wire.socket.resume()
  await until(() => wire.heard().includes('event: problem'), 'the reason, behind what it had not read')
  t.match(wire.heard(), /"code":"tooManyRequests"/)
  wire.socket.destroy()
})

t.test('waiting after a read at an old revision misses nothing', async t => {
  await using server = await withHistory()
  for (const value of ['old', 'new']) await ask(server, 'PUT', '/a', value)
  const revisionOf = async (path: string): Promise<string | null> =>
    (await ask(server, 'GET', path)).headers.get('kvorum-revision')
  t.equal(await revisionOf('/a?prefix&rev=2'), '2')
  t.equal(await revisionOf('/a?rev=1'), '1', 'before it was there')
  const after = await revisionOf('/a?rev=2')
  t.equal(after, '2')
  t.match(await ask(server, 'GET', `/a?wait=1&after=${after}`), { status: 200, text: 'new' })
})

t.test('a watch that the node cancels ends with the reason', async t => {
  await using server = await running()
  for (const [reason, code, status] of [
    ['etcdserver: no leader', 'noLeader', 503],
    ['rpc error: code = Unauthenticated desc = etcdserver: invalid auth token', 'authTokenInvalid', 401],
    ['rpc error: code = InvalidArgument desc = etcdserver: user name is empty', 'userNameEmpty', 401],
    ['rpc error: code = PermissionDenied desc = etcdserver: permission denied', 'permissionDenied', 403],
  ] as const) {
    const waiting = ask(server, 'GET', '/a?wait')
    await watching(server, 1)
    const [stream] = server.node.streams
    stream!.deliver({ kind: 'canceled', header: server.node.header, watchId: 0, reason, compactRevision: 0 })
    const answer = await waiting
    t.match(answer, { status, body: { code } }, code)
    t.notMatch(answer.text, /rpc error|etcdserver/, 'without the text for gRPC clients')
  }
})

t.test('pipelined requests leave no watch behind when their connection closes', async t => {
  await using server = await running()
  const wire = await dial(server.port)
  for (const path of ['/kv/a?watch', '/kv/b?watch', '/kv/c?wait=600'])
    wire.socket.write(`GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
  await watching(server, 3)
  wire.socket.destroy()
  await t.resolves(watching(server, 0))
})

t.test('a long poll that arrives while the server stops leaves no timers', async t => {
  const timers = (): number => process.getActiveResourcesInfo().filter(kind => kind === 'Timeout').length
  const before = timers()
  const server = await running([], { graceMs: 20_000 })
  let release = (): void => {}
  server.node.held = new Promise(resolve => (release = resolve))
  const reads = (): number => server.node.seen.filter(({ request }) => request.kind === 'read').length
  const waiting = ask(server, 'GET', '/a?wait=5')
  await until(() => reads() > 0, 'its read')
  const stopped = server[Symbol.asyncDispose]()
  release()
  t.match(await waiting, { status: 503, body: { code: 'stopped' } })
  await stopped
  t.ok(timers() <= before, 'nothing keeps the process alive')
})

t.test('If-None-Match and If-Match apply to the value that a long poll returns', async t => {
  await using server = await running()
  await ask(server, 'PUT', '/a', '1')
  const poll = (headers: Record<string, string>) => ask(server, 'GET', '/a?wait&after=1', undefined, headers)
  t.match(await poll({ 'if-none-match': '"2"' }), { status: 304 })
  t.match(await poll({ 'if-none-match': '"1"' }), { status: 200, text: '1' })
  t.match(await poll({ 'if-match': '"1"' }), { status: 412 })
  const next = ask(server, 'GET', '/a?wait', undefined, { 'if-none-match': '"2"' })
  const unmet = ask(server, 'GET', '/a?wait', undefined, { 'if-match': '"2"' })
  await watching(server, 2)
  await ask(server, 'PUT', '/a', '2')
  t.match(await next, { status: 200, text: '2' }, 'a matching ETag does not end the wait')
  t.match(await unmet, { status: 412 })
})
