import t from 'tap'
import { bytes } from '#src/http/kv/bytes.js'
import { running } from './harness.js'
import { ask, openSession, withHistory } from './keys.js'

const BYTES = { base64: '/wA=' }

t.test('compares, and then one list or the other, at one revision', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/stock', '10')
  const buy = {
    if: [{ key: 'stock', revision: 2 }],
    do: [
      { op: 'put', key: 'stock', value: '9' },
      { op: 'put', key: BYTES, value: BYTES },
      { op: 'get', key: 'stock' },
    ],
    else: [{ op: 'get', key: '', prefix: true, limit: 1 }],
  }
  const done = await ask(server, 'POST', '', buy)
  t.match(done, { status: 200, body: { succeeded: true, revision: 3 } })
  t.strictSame(done.body!.results, [
    { op: 'put' },
    { op: 'put' },
    {
      op: 'get',
      entries: [{ key: 'stock', value: '9', revision: 3, created: 2, version: 2 }],
      more: false,
    },
  ])
  const late = await ask(server, 'POST', '', buy)
  t.match(late.body, { succeeded: false, results: [{ op: 'get', entries: [{ key: 'stock' }], more: true }] })
  t.strictSame((await ask(server, 'GET', '/%ff%00')).bytes, Buffer.of(0xff, 0))
  const removed = await ask(server, 'POST', '', { do: [{ op: 'delete', key: 's', prefix: true }] })
  t.match(removed.body, { succeeded: true, results: [{ op: 'delete', deleted: 1 }] })
  t.match((await ask(server, 'POST', '', {})).body, { succeeded: true, results: [] })
})

t.test('every comparison', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/a', 'm')
  await ask(server, 'PUT', '/a', 'n')
  const holds = async (compare: object): Promise<unknown> =>
    (await ask(server, 'POST', '', { if: [{ key: 'a', ...compare }] })).body!.succeeded
  for (const compare of [
    { exists: true },
    { revision: 3 },
    { revision: 2, is: '>' },
    { revision: 2, is: '!=' },
    { created: 2 },
    { version: 2 },
    { version: 3, is: '<' },
    { value: 'n' },
    { value: 'm', is: '>' },
    { key: 'b', exists: false },
    { key: 'b', revision: 0 },
  ])
    t.equal(await holds(compare), true, JSON.stringify(compare))
  for (const compare of [{ exists: false }, { revision: 2 }, { value: 'm' }, { key: 'b', exists: true }])
    t.equal(await holds(compare), false, JSON.stringify(compare))
})

t.test('a time to live for all that is written', async t => {
  await using server = await withHistory()
  const put = { op: 'put', key: 'a', value: '' }
  await ask(server, 'POST', '', { do: [put], ttl: 600 })
  t.match((await ask(server, 'GET', '/a')).headers.get('kvorum-lease'), /^\d+$/)
  await ask(server, 'POST', '', { if: [{ key: 'a', exists: false }], do: [put], ttl: 600 })
  const leases = await fetch(`${server.url}/v3/lease/leases`, { method: 'POST' })
  t.equal(((await leases.json()) as { leases: unknown[] }).leases.length, 1, 'none is left without keys')
})

t.test('what is not a transaction is refused, with the place', async t => {
  await using server = await running()
  const cases: [body: unknown, detail: RegExp][] = [
    ['{', /not JSON/],
    ['', /not JSON/],
    [Buffer.of(0x22, 0xff, 0x22), /not UTF-8/],
    ['[]', /the body must be an object/],
    ['null', /the body must be an object/],
    [{ doo: [] }, /the body has an unknown field "doo"; valid fields are if, do, else, ttl/],
    [{ do: {} }, /do must be a list/],
    [{ do: [null] }, /do\[0\]\.op must be one of/],
    [{ do: [{ op: 'put', key: 'a' }] }, /do\[0\]\.value is missing/],
    [{ do: [{ op: 'put', key: 'a', value: 5 }] }, /do\[0\]\.value must be text or/],
    [{ do: [{ op: 'put', key: { base64: '!' }, value: '' }] }, /do\[0\]\.key must be text or/],
    [{ do: [{ op: 'put', key: '\ud800', value: '' }] }, /do\[0\]\.key/],
    [{ do: [{ op: 'get', key: 'a', limit: 0 }] }, /do\[0\]\.limit/],
    [{ if: [{ key: 'a' }] }, /if\[0\] needs exactly one of/],
    [{ if: [{ key: 'a', value: '', version: 1 }] }, /if\[0\] needs exactly one of/],
    [{ if: [{ key: 'a', version: -1 }] }, /if\[0\]\.version/],
    [{ if: [{ key: 'a', version: 1, is: '>=' }] }, /if\[0\]\.is must be one of/],
    [{ if: [{ key: 'a', exists: true, is: '>' }] }, /if\[0\]\.is/],
    [{ ttl: 0 }, /ttl/],
  ]
  for (const [body, detail] of cases)
    t.match(
      await ask(server, 'POST', '', body as object),
      { status: 400, body: { code: 'malformed', detail } },
      JSON.stringify(body),
    )
  const put = { op: 'put', key: 'a', value: '' }
  const many = Array.from({ length: 129 }, (_, at) => ({ ...put, key: `${at}` }))
  for (const [operations, code] of [
    [many, 'tooManyOps'],
    [[put, put], 'duplicateKey'],
    [[{ ...put, key: '' }], 'emptyKey'],
    [[{ op: 'delete', key: '' }], 'emptyKey'],
    [[{ op: 'get', key: '' }], 'emptyKey'],
  ] as const)
    t.match(await ask(server, 'POST', '', { do: operations }), { status: 400, body: { code } }, code)
  t.equal(server.node.revision, 1, 'nothing was written')
})

t.test('a write of a session can be sent again', async t => {
  await using server = await withHistory()
  const post = async (path: string, body: object): Promise<Record<string, string>> =>
    (await (await fetch(server.url + path, { method: 'POST', body: JSON.stringify(body) })).json()) as never
  const { ID } = await post('/v3/lease/grant', { TTL: 600 })
  const { session } = await post('/kvorum/v1/session/open', { lease: ID })
  for (const path of ['/a', '/b?ttl=600']) {
    const headers = { 'kvorum-session': `${session}:${path === '/a' ? 1 : 2}:1` }
    const [first, again] = [
      await ask(server, 'PUT', path, 'x', headers),
      await ask(server, 'PUT', path, 'x', headers),
    ]
    t.strictSame([first.status, again.status], [201, 201])
    t.equal(again.headers.get('etag'), first.headers.get('etag'))
    t.equal((await ask(server, 'GET', path.slice(0, 2))).headers.get('kvorum-version'), '1')
  }
  t.match(await ask(server, 'PUT', '/a', 'x', { 'kvorum-session': 'x' }), { status: 400 })
})

t.test('a retried write with several ETags in If-Match gets its first response', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/a', 'old')
  const headers = { 'kvorum-session': `${await openSession(server)}:1:1`, 'if-match': '"1", "2"' }
  for (const attempt of ['first', 'retry']) {
    const put = await ask(server, 'PUT', '/a', 'new', headers)
    t.strictSame([put.status, put.headers.get('etag')], [204, '"3"'], attempt)
  }
  for (const tags of ['"1", "2"', '"0", "2"', 'W/"3"'])
    for (const path of ['/a', '/none'])
      t.equal((await ask(server, 'PUT', path, 'x', { 'if-match': tags })).status, 412, `${path} ${tags}`)
})

t.test('a malformed transaction with a time to live leaves no lease behind', async t => {
  await using server = await running()
  t.equal((await ask(server, 'POST', '', { if: [{ key: 'a' }], ttl: 600 })).status, 400)
  const leases = await fetch(`${server.url}/v3/lease/leases`, { method: 'POST' })
  t.notOk(((await leases.json()) as { leases?: unknown[] }).leases)
})

t.test('base64 of any size is read', t => {
  const large = Buffer.alloc(8 * 1024 * 1024, 0xff)
  t.ok(large.equals(bytes.read({ base64: large.toString('base64') }, 'value')))
  for (const base64 of ['', '/w', '/w==', '/wA', '/wA=', '/wAA', '/wAA/w=='])
    t.strictSame(bytes.read({ base64 }, 'value'), Buffer.from(base64, 'base64'), base64)
  for (const base64 of ['A', 'AAAAA', '=', 'AA=', 'AAA==', 'AAAA=', 'AAAA====', 'AA==AAAA', 'AA A', 'AA-_'])
    t.throws(() => bytes.read({ base64 }, 'value'), /base64/, base64)
  t.end()
})

t.test('a transaction with If-Match or If-None-Match is refused, not run without its condition', async t => {
  await using server = await running()
  const wish = { do: [{ op: 'put', key: 'a', value: '1' }] }
  for (const headers of [{ 'if-match': '"7"' }, { 'if-none-match': '*' }])
    t.match(await ask(server, 'POST', '', wish, headers), { status: 400, body: { detail: /in "if"/ } })
  t.notOk(server.node.has('a'))
})

t.test('a transaction may begin with a byte order mark', async t => {
  await using server = await withHistory()
  const file = `\ufeff${JSON.stringify({ do: [{ op: 'put', key: 'a', value: '1' }] })}\r\n`
  t.match(await ask(server, 'POST', '', file), { status: 200, body: { succeeded: true } })
  t.equal((await ask(server, 'GET', '/a')).text, '1')
})
