import { request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { decodeShardCommand, LIMITS, refuse } from '@kvorum/model'
import t, { type Test } from 'tap'
import { dial, running, until } from './harness.js'
import { ask, compact, withHistory, type Answer } from './keys.js'

const etag = ({ headers }: Answer): string | null => headers.get('etag')

/** A refusal with all that it owes to its reader. */
function refused(t: Test, answer: Answer, status: number, code: string, detail?: RegExp): void {
  const name = `${status} ${code} ${detail ?? ''}`
  t.equal(answer.headers.get('content-type'), 'application/problem+json; charset=utf-8', name)
  t.match(answer.body, { status, code, title: /./, next: /./, type: /./, ...(detail && { detail }) }, name)
  t.equal(answer.status, status, name)
}

t.test('a value: written, read, deleted', async t => {
  await using server = await withHistory()
  const created = await ask(server, 'PUT', '/greeting', 'hello')
  t.match(created, { status: 201, text: '' })
  const read = await ask(server, 'GET', '/greeting')
  t.match(read, { status: 200, text: 'hello' })
  t.equal(etag(read), etag(created))
  t.equal(read.headers.get('content-type'), 'text/plain; charset=utf-8')
  t.equal(read.headers.get('x-content-type-options'), 'nosniff')
  const head = await ask(server, 'HEAD', '/greeting')
  t.match(head, { status: 200, text: '' })
  t.strictSame([etag(head), head.headers.get('content-length')], [etag(read), '5'])
  t.equal((await ask(server, 'PUT', '/greeting', '')).status, 204, 'replaced')
  t.match(await ask(server, 'GET', '/greeting'), { status: 200, text: '' })
  t.equal((await ask(server, 'DELETE', '/greeting')).status, 204)
  refused(t, await ask(server, 'GET', '/greeting'), 404, 'notFound')
  refused(t, await ask(server, 'DELETE', '/greeting'), 404, 'notFound')
  const revision = etag(read)!.slice(1, -1)
  t.match(await ask(server, 'GET', `/greeting?rev=${revision}`), { status: 200, text: 'hello' })
})

t.test('what may be so old, as people write it', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/old/a', '1')
  for (const age of ['500ms', '2s', '2', '0.5', '1h', '1.5S', ' 5s ', '0'])
    t.match(await ask(server, 'GET', `/old/a?maxAge=${age}`), { status: 200, text: '1' }, age)
  const list = await ask(server, 'GET', '/old/?prefix&limit=1&maxAge=5s')
  t.match(list.body, { entries: [{ key: 'old/a', value: '1' }] })
})

t.test('conditions are revisions, and hold at the moment of the change', async t => {
  await using server = await withHistory()
  const create = { 'if-none-match': '*' }
  const first = etag(await ask(server, 'PUT', '/a', '1', create))!
  refused(t, await ask(server, 'PUT', '/a', '2', create), 412, 'preconditionFailed', /revision 2/)
  t.equal((await ask(server, 'GET', '/a', undefined, { 'if-none-match': first })).status, 304)
  t.equal((await ask(server, 'GET', '/a', undefined, { 'if-none-match': `W/${first}` })).status, 304)
  t.equal((await ask(server, 'GET', '/a', undefined, { 'if-none-match': '"x", "9"' })).status, 200)
  const second = etag(await ask(server, 'PUT', '/a', '2', { 'if-match': `"9", ${first}` }))!
  t.not(second, first)
  for (const stale of [first, `W/${second}`, '"other"', '""'])
    refused(t, await ask(server, 'PUT', '/a', '3', { 'if-match': stale }), 412, 'preconditionFailed')
  const unmet = await ask(server, 'GET', '/a', undefined, { 'if-match': first })
  refused(t, unmet, 412, 'preconditionFailed')
  t.equal(etag(unmet), second, 'the tag to go on with')
  t.equal((await ask(server, 'PUT', '/a', '3', { 'if-match': second.slice(1, -1) })).status, 204, 'bare')
  t.equal((await ask(server, 'PUT', '/a', '4', { 'if-none-match': second })).status, 204)
  t.equal((await ask(server, 'PUT', '/a', '5', { 'if-match': '*' })).status, 204)
  refused(t, await ask(server, 'PUT', '/b', '1', { 'if-match': '*' }), 412, 'preconditionFailed', /no such/)
  refused(t, await ask(server, 'DELETE', '/a', undefined, { 'if-match': first }), 412, 'preconditionFailed')
  t.equal((await ask(server, 'DELETE', '/a', undefined, { 'if-match': '*' })).status, 204)
  const racing = Array.from({ length: 8 }, (_, at) => ask(server, 'PUT', '/race', `${at}`, create))
  const statuses = (await Promise.all(racing)).map(({ status }) => status)
  t.strictSame(
    statuses.sort((a, b) => a - b),
    [201, ...Array.from({ length: 7 }, () => 412)],
    'one of them has made it',
  )
})

t.test('any bytes in keys and values', async t => {
  await using server = await withHistory()
  const all = Buffer.from(Array.from({ length: 256 }, (_, at) => at))
  const encoded = [...all].map(byte => `%${byte.toString(16).padStart(2, '0')}`).join('')
  const keys = [
    '/slash',
    '//',
    'a//b',
    'a/',
    '%2Fetc%2Fx',
    encoded,
    'k%C3%A4se',
    'a+b',
    'a%3Fb',
    'x'.repeat(2000),
  ]
  for (const [at, key] of keys.entries()) {
    t.equal((await ask(server, 'PUT', `/${key}`, Buffer.concat([all, Buffer.of(at)]))).status, 201, key)
    t.strictSame((await ask(server, 'GET', `/${key}`)).bytes, Buffer.concat([all, Buffer.of(at)]))
  }
  t.equal((await ask(server, 'GET', '/a')).status, 404)
  const list = await ask(server, 'GET', '/?prefix&keys')
  const found = (list.body!.keys as (string | { base64: string })[]).map(key =>
    typeof key === 'string' ? key : Buffer.from(key.base64, 'base64'),
  )
  t.strictSame(
    new Set(found),
    new Set(['/slash', '//', 'a//b', 'a/', '/etc/x', all, 'käse', 'a+b', 'a?b', 'x'.repeat(2000)]),
  )
  const value = await ask(server, 'GET', '/a/')
  t.equal(value.headers.get('content-type'), 'application/octet-stream')
})

t.test('lists come in pages of one revision', async t => {
  await using server = await withHistory()
  for (const name of ['b', 'a', 'd', 'c', 'e']) await ask(server, 'PUT', `/fruit/${name}`, name.repeat(3))
  await ask(server, 'PUT', '/fruits', 'not below')
  const names: unknown[] = []
  let cursor = ''
  do {
    const page = await ask(server, 'GET', `/fruit/?prefix&limit=2${cursor}`)
    t.equal(page.status, 200)
    const {
      entries,
      revision,
      cursor: next,
    } = page.body as { entries: object[]; revision: number; cursor?: string }
    t.equal(revision, 7)
    names.push(...entries)
    cursor = next === undefined ? '' : `&cursor=${next}`
    await ask(server, 'PUT', '/fruit/zzz', 'too late')
  } while (cursor !== '')
  t.match(
    names,
    ['a', 'b', 'c', 'd', 'e'].map(name => ({ key: `fruit/${name}`, value: name.repeat(3) })),
  )
  const keys = await ask(server, 'GET', '/fruit/?prefix=true&keys&limit=3')
  t.match(keys.body, { keys: ['fruit/a', 'fruit/b', 'fruit/c'], cursor: /./ })
  const { revision, cursor: fourth } = keys.body as { revision: number; cursor: string }
  const rest = `/fruit/?prefix&cursor=${fourth}`
  t.equal((await ask(server, 'GET', `${rest}&rev=${revision}`)).status, 200)
  refused(t, await ask(server, 'GET', `${rest}&rev=3`), 400, 'malformed', /leave out \?rev/)
  t.notOk((await ask(server, 'GET', '/fruit/?prefix&rev=3')).body!.cursor)
  t.match((await ask(server, 'GET', '/none?prefix')).body, { entries: [] })
  const large = Buffer.alloc(700 * 1024, 'x')
  for (const name of ['1', '2', '3']) await ask(server, 'PUT', `/large/${name}`, large)
  const cut = (await ask(server, 'GET', '/large/?prefix')).body as { entries: object[]; cursor: string }
  t.ok(cut.entries.length < 3 && cut.cursor, 'a page ends with its bytes, too')
  refused(t, await ask(server, 'GET', `/other?prefix&cursor=${cut.cursor}`), 400, 'malformed', /cursor/)
  t.match((await ask(server, 'DELETE', '/fruit/?prefix')).body, { deleted: 6 })
  t.equal((await ask(server, 'GET', '/fruits')).status, 200)
})

t.test('what is not understood is refused, and says why', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/a', '1')
  const cases: [method: string, path: string, detail: RegExp][] = [
    ['GET', '/a?prefx', /the query has an unknown field "prefx"; valid fields are prefix, /],
    ['GET', '/a?prefix=yes', /\?prefix must be true or false/],
    ['GET', '/a?rev=x', /\?rev must be a whole number/],
    ['GET', '/a?rev=0', /\?rev/],
    ['GET', '/a?rev=-1', /\?rev/],
    ['GET', '/a?rev=1.5', /\?rev/],
    ['GET', '/a?rev=99999999999999999999', /\?rev/],
    ['GET', '/a?rev=1&rev=2', /\?rev/],
    ['GET', '/a?limit=2', /\?limit is for lists/],
    ['GET', '/a?prefix&limit=0', /\?limit must be a whole number from 1 to 1000/],
    ['GET', '/a?prefix&limit=1001', /\?limit/],
    ['GET', '/a?prefix&cursor=x', /\?cursor/],
    ['GET', '/a?prefix&cursor=9999999999999999.YQ', /\?cursor/],
    ['GET', '/a?prefix&cursor=1.YQ.9999999999999999.a', /\?cursor/],
    ['GET', '/a?maxAge=soon', /\?maxAge must be a duration such as 500ms or 2s/],
    ['GET', '/a?maxAge=-1s', /\?maxAge/],
    ['GET', '/a?maxAge=', /\?maxAge/],
    ['GET', '/a?wait&maxAge=1s', /\?maxAge is for reading values/],
    ['GET', '/a?after=1', /\?after is for \?wait and \?watch/],
    ['GET', '/a?wait=601', /\?wait must be a whole number from 1 to 600/],
    ['GET', '/a?wait=soon', /\?wait/],
    ['GET', '/a?wait&watch', /\?wait is for one response/],
    ['GET', '/a?watch&rev=1', /\?rev is for reading old values/],
    ['HEAD', '/a?watch', /./],
    ['PUT', '/a?ttl=0', /\?ttl/],
    ['PUT', '/a?ttl=long', /\?ttl/],
    ['PUT', '/a?prefix', /the query has an unknown field "prefix"; valid fields are ttl/],
    ['GET', '/%zz', /two hexadecimal digits/],
    ['GET', '/a%', /two hexadecimal digits/],
    ['POST', '?x=1', /the query has an unknown field "x"/],
  ]
  for (const [method, path, detail] of cases) {
    const answer = await ask(server, method, path, method === 'PUT' || method === 'POST' ? 'x' : undefined)
    if (method === 'HEAD') t.equal(answer.status, 400)
    else refused(t, answer, 400, 'malformed', detail)
  }
  const both = { 'if-match': '"2"', 'if-none-match': '*' }
  for (const method of ['GET', 'PUT', 'DELETE'])
    refused(
      t,
      await ask(server, method, '/a', method === 'PUT' ? 'x' : undefined, both),
      400,
      'malformed',
      /together/,
    )
  for (const bad of ['x', '"2', '"2" "3"', '*, "2"'])
    refused(t, await ask(server, 'PUT', '/a', 'x', { 'if-match': bad }), 400, 'malformed', /ETag/)
  refused(
    t,
    await ask(server, 'DELETE', '/a?prefix', undefined, { 'if-match': '*' }),
    400,
    'malformed',
    /one key/,
  )
  refused(t, await ask(server, 'PUT', '/a', 'x', { 'content-encoding': 'gzip' }), 415, 'unsupportedMediaType')
  for (const method of ['GET', 'PUT', 'DELETE'])
    refused(t, await ask(server, method, '/', method === 'PUT' ? 'x' : undefined), 400, 'emptyKey')
  for (const [method, path, allow] of [
    ['POST', '/a', 'GET, PUT, DELETE, HEAD'],
    ['PATCH', '/a', 'GET, PUT, DELETE, HEAD'],
    ['GET', '', 'POST'],
    ['DELETE', '', 'POST'],
  ] as const) {
    const answer = await ask(server, method, path)
    refused(t, answer, 405, 'methodNotAllowed', /\/kv\/<key>, write it with PUT/)
    t.equal(answer.headers.get('allow'), allow)
  }
  t.equal((await ask(server, 'GET', '/a')).text, '1', 'nothing of it has written')
})

t.test('revisions that are compacted, or in the future', async t => {
  await using server = await withHistory()
  for (const value of ['1', '2', '3']) await ask(server, 'PUT', '/a', value)
  const page = (await ask(server, 'GET', '/?prefix&rev=3')).body
  t.match(page, { revision: 3, entries: [{ value: '2' }] })
  t.equal(await compact(server, 4), 200)
  const gone = await ask(server, 'GET', '/a?rev=2')
  refused(t, gone, 410, 'compacted')
  t.equal(gone.body!.compactRevision, 4)
  refused(t, await ask(server, 'GET', '/?prefix&rev=2'), 410, 'compacted')
  refused(t, await ask(server, 'GET', '/?prefix&cursor=2.YQ'), 410, 'compacted')
  refused(t, await ask(server, 'GET', '/a?rev=99'), 400, 'futureRevision')
})

t.test('too large a value, and one that is just not', async t => {
  await using server = await running()
  t.equal((await ask(server, 'PUT', '/a', Buffer.alloc(LIMITS.requestBytesMax - 200))).status, 201)
  refused(t, await ask(server, 'PUT', '/a', Buffer.alloc(LIMITS.requestBytesMax)), 413, 'requestTooLarge')
  const huge = await dial(server.port)
  huge.socket.write('PUT /kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 90000000\r\n\r\n')
  await until(() => huge.heard().includes('requestTooLarge'), 'the refusal before the body')
  huge.socket.destroy()
})

t.test('a time to live', async t => {
  await using server = await withHistory()
  const put = await ask(server, 'PUT', '/a?ttl=600', 'soon gone')
  t.equal(put.status, 201)
  const lease = (await ask(server, 'GET', '/a')).headers.get('kvorum-lease')
  t.match(lease, /^\d+$/)
  refused(t, await ask(server, 'PUT', '/a?ttl=600', 'x', { 'if-none-match': '*' }), 412, 'preconditionFailed')
  const post = (path: string, body: object) =>
    fetch(server.url + path, { method: 'POST', body: JSON.stringify(body) })
  const leases = (await (await post('/v3/lease/leases', {})).json()) as { leases: { ID: string }[] }
  t.strictSame(leases.leases, [{ ID: lease }], 'the write that did not happen has left none behind')
  await post('/v3/lease/revoke', { ID: lease })
  t.equal((await ask(server, 'GET', '/a')).status, 404)
})

t.test('refusals of the cluster', async t => {
  await using server = await running()
  const { node } = server
  node.refusal = 'noLeader'
  const answer = await ask(server, 'PUT', '/a', 'x')
  refused(t, answer, 503, 'noLeader')
  t.equal(answer.headers.get('retry-after'), '1')
  t.equal(answer.headers.get('kvorum-outcome'), 'notApplied')
  for (const [code, status] of [
    ['timeoutLeaderFailure', 503],
    ['noSpace', 507],
    ['tooManyRequests', 429],
    ['corrupt', 500],
  ] as const) {
    node.refusal = code
    refused(t, await ask(server, 'GET', '/a'), status, code)
  }
})

t.test('over several shards', async t => {
  await using server = await withHistory('--initial-split-keys=m')
  for (const key of ['a', 'z', 'a']) {
    const put = await ask(server, 'PUT', `/${key}`, key)
    t.equal(etag(await ask(server, 'GET', `/${key}`)), etag(put))
    t.equal((await ask(server, 'PUT', `/${key}`, key, { 'if-match': etag(put)! })).status, 204)
  }
  const first = (await ask(server, 'GET', '/?prefix&keys&limit=1')).body as { keys: string[]; cursor: string }
  const second = (await ask(server, 'GET', `/?prefix&keys&cursor=${first.cursor}`)).body
  t.match([first, second], [{ keys: ['a'] }, { keys: ['z'] }])
  const { headers } = await ask(server, 'GET', '/none')
  const next = ask(server, 'GET', `/?prefix&wait&after=${headers.get('kvorum-revision')}`)
  await ask(server, 'POST', '', {
    do: ['b', 'y'].map(key => ({ op: 'put', key, value: '' })),
  })
  t.match((await next).body, { events: [{ key: 'b' }, { key: 'y' }] })
})

t.test('a key that does not exist has no ETag, not even "0"', async t => {
  await using server = await withHistory()
  t.equal((await ask(server, 'PUT', '/a', 'x', { 'if-none-match': '"0"' })).status, 201)
})

t.test('a write whose lease was not granted in time was not applied', async t => {
  await using server = await running()
  server.node.request = () => Promise.resolve(refuse('timeout', { outcome: 'unknown' }))
  const answer = await ask(server, 'PUT', '/a?ttl=600', 'x')
  t.match(answer, { status: 503, body: { code: 'timeout', outcome: 'notApplied' } })
  t.match((await ask(server, 'PUT', '/a', 'x')).body, { outcome: 'unknown' }, 'unlike one that was sent')
})

t.test('a write that is held up for longer than its time to live has timed out', async t => {
  await using server = await withHistory()
  const { node } = server.server
  const send = node.request.bind(node)
  const hasLease = async (): Promise<boolean> =>
    'leases' in ((await (await fetch(`${server.url}/v3/lease/leases`, { method: 'POST' })).json()) as object)
  node.request = async (asked, options) => {
    const isHeld = asked.kind === 'write' && decodeShardCommand(asked.command).kind === 'write'
    if (isHeld) while (await hasLease()) await delay(50)
    return send(asked, options)
  }
  const answer = await ask(server, 'PUT', '/a?ttl=1', 'x')
  refused(t, answer, 503, 'timeout', /time to live/)
  t.equal(answer.headers.get('kvorum-outcome'), 'notApplied')
})

t.test('a page is filled across shards, and the last one has no cursor', async t => {
  await using server = await withHistory('--initial-split-keys=g,m,t,x')
  for (const key of ['a', 'b', 'h', 'u', 'v']) await ask(server, 'PUT', `/${key}`, key)
  const page = async (query: string) =>
    (await ask(server, 'GET', `/?prefix&keys${query}`)).body as { keys: string[]; cursor?: string }
  t.hasStrict(await page(''), { keys: ['a', 'b', 'h', 'u', 'v'], cursor: undefined })
  const first = await page('&limit=4')
  t.strictSame(first.keys, ['a', 'b', 'h', 'u'])
  t.hasStrict(await page(`&limit=4&cursor=${first.cursor}`), { keys: ['v'], cursor: undefined })
  t.notOk((await page('&limit=5')).cursor)
  for (const key of ['b', 'h', 'u']) await ask(server, 'PUT', `/${key}`, Buffer.alloc(400 * 1024, 'x'))
  const cut = (await ask(server, 'GET', '/?prefix')).body as { entries: { key: string }[]; cursor: string }
  t.strictSame(
    cut.entries.map(({ key }) => key),
    ['a', 'b', 'h'],
    'the limit in bytes is for all shards together',
  )
  t.strictSame((await page(`&cursor=${cut.cursor}`)).keys, ['u', 'v'])
})

t.test('the cursor after a very long key fits in a URL', async t => {
  await using server = await withHistory('--initial-split-keys=m')
  const long = `l/${'k'.repeat(20_000)}`
  const put = (...keys: string[]) =>
    ask(server, 'POST', '', { do: keys.map(key => ({ op: 'put', key, value: '' })) })
  await put(`${long}1`, `${long}3`, 'l/a')
  await put(`${long}2`, 'l/z', 'z')
  const endsBelow = async (prefix: string): Promise<string> => {
    let ends = ''
    for (let query = ''; ;) {
      const { status, body } = await ask(server, 'GET', `/${prefix}?prefix&keys&limit=1${query}`)
      if (status !== 200) return `${ends}, then ${status}`
      const { keys, cursor } = body as { keys: string[]; cursor?: string }
      ends += keys.map(key => key.at(-1)).join('')
      if (cursor === undefined) return ends
      query = `&cursor=${cursor}`
      await put(keys[0]!)
    }
  }
  t.equal(await endsBelow(''), 'a123zz')
  t.equal(await endsBelow(long.slice(0, 12_000)), '123', 'the prefix is not repeated in it')
  const { cursor } = (await ask(server, 'GET', '/l/k?prefix&limit=1')).body as { cursor: string }
  refused(t, await ask(server, 'GET', `/other?prefix&cursor=${cursor}`), 400, 'malformed', /cursor/)
  await put('later')
  await compact(server, Number.parseInt(cursor) + 1)
  refused(t, await ask(server, 'GET', `/l/k?prefix&cursor=${cursor}`), 410, 'compacted')
})

t.test('a star in quotes is refused, and overwrites nothing', async t => {
  await using server = await running()
  await ask(server, 'PUT', '/a', '1')
  const answer = await ask(server, 'PUT', '/a', '2', { 'if-none-match': '"*"' })
  t.match(answer, { status: 400, body: { detail: 'write the * in If-None-Match without quotes' } })
  t.equal((await ask(server, 'GET', '/a')).text, '1')
})

t.test('a request may name the whole URL, as it does for a proxy', async t => {
  await using server = await running()
  for (const key of ['a/b', 'key']) {
    const status = await new Promise((resolve, reject) => {
      const options = { method: 'PUT', path: `${server.url}/kv/${key}` }
      request(server.url, options, answer => resolve(answer.resume().statusCode))
        .on('error', reject)
        .end('x')
    })
    t.equal(status, 201)
  }
  t.strictSame((await ask(server, 'GET', '/?prefix&keys')).body?.keys, ['a/b', 'key'])
})
