import { request } from 'node:http'
import { decodeInstance, refuse } from '@kvorum/model'
import t, { type Test } from 'tap'
import { verdictOn } from '#src/services/verdict.js'
import { withServer } from './caller.js'
import { running, until, type Running } from './harness.js'
import { ask, openSession, withHistory } from './keys.js'
import { after, PASSWORD, signIn, withUsers } from './users.js'

interface Answer {
  readonly status: number
  readonly headers: Headers
  readonly body: Record<string, unknown> | null
}

/** One request below `/services`. */
async function send(
  { url }: Running,
  method: string,
  path: string,
  body?: object,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const sent = { method, headers, ...(body !== undefined && { body: JSON.stringify(body) }) }
  const response = await fetch(`${url}/services${path}`, sent)
  const text = await response.text()
  return {
    status: response.status,
    headers: response.headers,
    body: text === '' ? null : (JSON.parse(text) as Record<string, unknown>),
  }
}

const address = '10.0.0.7:8080'
const idsOf = ({ body }: Answer): string[] =>
  ((body?.instances ?? []) as { readonly id: string }[]).map(({ id }) => id)
const revisionOf = ({ headers }: Answer): string => headers.get('kvorum-revision')!

t.test('an instance is registered, found, changed and removed', async t => {
  await using server = await withHistory()
  t.match(await send(server, 'GET', '/billing'), { status: 200, body: { instances: [] } })
  const full = { address, weight: 3, zone: 'a', tags: ['new'], metadata: { version: 7 } }
  t.equal((await send(server, 'PUT', '/billing/b1', full)).status, 201)
  t.equal((await send(server, 'PUT', '/billing/b1', full)).status, 204)
  t.equal((await send(server, 'PUT', '/billing/b2', { address: '[fd00::7]:80' })).status, 201)
  const { body } = await send(server, 'GET', '/billing')
  t.strictSame(body?.instances, [
    { id: 'b1', ...full, health: 'healthy' },
    { id: 'b2', address: '[fd00::7]:80', weight: 1, health: 'healthy' },
  ])
  t.strictSame(idsOf(await send(server, 'GET', '/billing?zone=a')), ['b1'])
  t.strictSame(idsOf(await send(server, 'GET', '/billing?tag=new&zone=b')), [])
  t.match((await send(server, 'GET', '')).body, { services: [{ name: 'billing', healthy: 2, instances: 2 }] })
  t.equal((await send(server, 'DELETE', '/billing/b1')).status, 204)
  t.match(await send(server, 'DELETE', '/billing/b1'), { status: 404, body: { code: 'notFound' } })
  t.strictSame(idsOf(await send(server, 'GET', '/billing')), ['b2'])
})

t.test('only healthy ones are told, unless all are asked for', async t => {
  await using server = await running()
  const check = { kind: 'http', path: '/health', interval: 5 }
  await send(server, 'PUT', '/web/w1', { address, check })
  t.strictSame(idsOf(await send(server, 'GET', '/web')), [], 'nobody has looked at it yet')
  t.match(await send(server, 'GET', '/web?all'), { body: { instances: [{ id: 'w1', health: 'unknown' }] } })
  const stored = JSON.parse((await ask(server, 'GET', '/services/web/w1')).text) as object
  const Health = { state: 'healthy', since: 1 }
  await ask(server, 'PUT', '/services/web/w1', JSON.stringify({ ...stored, Health }))
  t.strictSame(idsOf(await send(server, 'GET', '/web')), ['w1'])
  await send(server, 'PUT', '/web/w1', { address, check, weight: 5 })
  t.strictSame(idsOf(await send(server, 'GET', '/web')), ['w1'], 'what is known of it stays')
  await send(server, 'PUT', '/web/w1', { address: '10.0.0.8:1', check })
  t.strictSame(idsOf(await send(server, 'GET', '/web')), [], 'but not for another address')
})

t.test('what the client library has registered is found by its name', async t => {
  await using server = await withHistory()
  await ask(server, 'PUT', '/billing/x1', JSON.stringify({ Op: 0, Addr: address, Metadata: null }))
  await ask(server, 'PUT', '/billing/readme', 'something else')
  await send(server, 'PUT', '/billing/b1', { address })
  t.strictSame(idsOf(await send(server, 'GET', '/billing')), ['b1', 'x1'])
})

t.test('other keys in the folder of a service do not count as its instances', async t => {
  await using server = await withHistory()
  for (let account = 0; account < 1_000; account++)
    await ask(server, 'PUT', `/billing/accounts/${account}`, '0')
  await ask(server, 'PUT', '/billing/x1', JSON.stringify({ Op: 0, Addr: address }))
  t.strictSame(idsOf(await send(server, 'GET', '/billing')), ['x1'])
})

t.test('a time to live ends without heartbeats', async t => {
  await using server = await withHistory()
  await send(server, 'PUT', '/a/1?ttl=1', { address })
  await send(server, 'PUT', '/a/2?ttl=600', { address })
  await send(server, 'PUT', '/a/3', { address })
  t.equal((await send(server, 'POST', '/a/2')).status, 204)
  t.match(await send(server, 'POST', '/a/3'), { status: 400, body: { detail: /without \?ttl/ } })
  t.match(await send(server, 'POST', '/a/4'), { status: 404 })
  const gone = await send(server, 'GET', '/a?wait=60')
  t.strictSame(idsOf(gone), ['2', '3'])
  t.match(await send(server, 'POST', '/a/1'), { status: 404 })
  const foreign = { origin: 'http://elsewhere.example' }
  t.match(await send(server, 'POST', '/a/2', undefined, foreign), { status: 415 }, 'from a page of others')
})

t.test('waiting for changes', async t => {
  await using server = await withHistory()
  const before = await send(server, 'PUT', '/a/1', { address, zone: 'x' })
  const waiting = send(server, 'GET', `/a?wait=60&after=${revisionOf(before)}&zone=x`)
  await send(server, 'PUT', '/a/2', { address, zone: 'y' })
  await send(server, 'PUT', '/b/1', { address, zone: 'x' })
  await send(server, 'PUT', '/a/3', { address, zone: 'x' })
  t.strictSame(idsOf(await waiting), ['1', '3'], 'the others are of no interest')
  const since = await send(server, 'GET', `/a?wait&after=${revisionOf(before)}`)
  t.strictSame(idsOf(since), ['1', '2', '3'], 'what has happened meanwhile is told at once')
  const quiet = await send(server, 'GET', `/a?wait=1&after=${revisionOf(since)}`)
  t.equal(quiet.status, 204)
  t.strictSame(idsOf(await send(server, 'GET', '/a?wait&after=0')), ['1', '2', '3'])
})

/** The lists that a stream of events has told so far. */
function following(t: Test, { url }: Running, path: string): () => string[][] {
  let text = ''
  const stream = request(`${url}/services${path}`, answer => {
    answer.setEncoding('utf8').on('data', (chunk: string) => (text += chunk))
    answer.on('error', () => {})
  })
  stream.on('error', () => {}).end()
  t.teardown(() => stream.destroy())
  return () =>
    [...text.matchAll(/^data: (.*)$/gm)].map(([, data]) =>
      (JSON.parse(data!) as { instances: { id: string }[] }).instances.map(({ id }) => id),
    )
}

t.test('following changes', async t => {
  await using server = await withHistory()
  await send(server, 'PUT', '/a/1', { address })
  const told = following(t, server, '/a?watch')
  await until(() => told().length === 1, 'how it is')
  await send(server, 'PUT', '/a/2', { address })
  await until(() => told().length === 2, 'a change')
  await send(server, 'PUT', '/a/2', { address })
  await send(server, 'DELETE', '/a/1')
  await until(() => told().length === 3, 'the next one')
  t.strictSame(told(), [['1'], ['1', '2'], ['2']])
})

t.test('what makes no sense is refused before anything is written', async t => {
  await using server = await running()
  const refused: readonly (readonly [string, object, RegExp])[] = [
    ['/Billing/1', { address }, /lowercase letters/],
    ['/a_b/1', { address }, /lowercase letters/],
    ['/a/1%2F2', { address }, /the id of an instance/],
    ['/a/1', {}, /address is missing/],
    ['/a/1', { address: '10.0.0.7' }, /host and a port/],
    ['/a/1', { address: 'http://10.0.0.7:80' }, /host and a port/],
    ['/a/1', { address: '10.0.0.7:0' }, /host and a port/],
    ['/a/1', { address, weight: -1 }, /weight/],
    ['/a/1', { address, zone: 'a b' }, /zone/],
    ['/a/1', { address, tags: Array.from({ length: 33 }, () => 't') }, /tags/],
    ['/a/1', { address, port: 1 }, /unknown field "port"/],
    ['/a/1', { address, check: { kind: 'script' } }, /check.kind/],
    ['/a/1', { address, check: { kind: 'tcp', path: '/' } }, /unknown field "path"/],
    ['/a/1', { address, check: { kind: 'http', path: 'health' } }, /check.path/],
    ['/a/1', { address, check: { kind: 'http', path: '/a b\r\n' } }, /check.path/],
    ['/a/1', { address, check: { kind: 'http', interval: 0 } }, /check.interval/],
    ['/a/1', { address, metadata: 'x'.repeat(20_000) }, /at most 16384 bytes/],
    ['/a/1?ttl=0', { address }, /\?ttl/],
  ]
  for (const [path, body, detail] of refused) {
    const answer = await send(server, 'PUT', path, body)
    t.match(answer, { status: 400, body: { code: 'malformed', detail } }, `${path} ${String(detail)}`)
  }
  for (const query of ['?watch&wait', '?after=3', '?zone=', '?wait=601', '?prefix'])
    t.match(await send(server, 'GET', `/a${query}`), { status: 400 }, query)
  t.match(await send(server, 'POST', '/a', {}), { status: 405, body: { detail: /\/services\/<name>/ } })
  t.equal(server.node.seen.filter(({ request: { kind } }) => kind === 'write').length, 0)
})

t.test('users see and change what they may read and write as keys', async t => {
  await using server = await running()
  await withUsers(server)
  const as = (name: string) => ({
    authorization: `Basic ${Buffer.from(`${name}:${PASSWORD}`).toString('base64')}`,
  })
  t.equal((await send(server, 'PUT', '/w/1', { address }, as('root'))).status, 201)
  t.equal((await send(server, 'PUT', '/w/2', { address }, as('writer'))).status, 403)
  t.equal((await send(server, 'DELETE', '/w/1', undefined, as('writer'))).status, 403)
  t.equal((await send(server, 'GET', '/w')).status, 401)
  t.equal((await send(server, 'GET', '', undefined, as('reader'))).status, 403)
  t.equal((await send(server, 'GET', '/w', undefined, as('reader'))).status, 403)
  t.strictSame(idsOf(await send(server, 'GET', '/w', undefined, as('root'))), ['1'])
  t.match(await send(server, 'GET', '/w', undefined, as('writer')), { status: 200, body: { instances: [] } })
})

t.test('a registration in a session ends although somebody else writes the instance meanwhile', async t => {
  await using server = await withHistory()
  const headers = { 'kvorum-session': `${await openSession(server)}:1:1` }
  const { node } = server.server
  const pass = node.request.bind(node)
  let writes = 0
  node.request = async (asked, options) => {
    if (asked.kind !== 'write') return pass(asked, options)
    if (++writes > 20) return refuse('tooManyRequests')
    if (writes === 1) await send(server, 'PUT', '/a/1', { address: '10.0.0.8:1' })
    return pass(asked, options)
  }
  for (const attempt of ['first', 'retry'])
    t.equal((await send(server, 'PUT', '/a/1', { address }, headers)).status, 204, attempt)
  t.match((await send(server, 'GET', '/a')).body, { instances: [{ address }] })
  const used = { 'kvorum-session': headers['kvorum-session'].replace(':1:', ':2:') }
  await ask(server, 'PUT', '/b', 'x', { 'if-match': '*', ...used })
  t.match(await send(server, 'PUT', '/a/1', { address }, used), { status: 400, body: { detail: /sequence/ } })
})

t.test('an empty name is not a service without instances', async t => {
  await using server = await running()
  t.match(await send(server, 'GET', '/'), {
    status: 400,
    body: { code: 'malformed', detail: /GET \/services / },
  })
})

t.test('If-Match: * and If-None-Match: * decide whether an instance is written', async t => {
  await using server = await withHistory()
  const [present, absent] = [{ 'if-match': '*' }, { 'if-none-match': '*' }]
  const unmet = { status: 412, body: { code: 'preconditionFailed' } }
  const other = { address: '10.0.0.8:1' }
  t.match(await send(server, 'PUT', '/a/1?ttl=600', { address }, present), unmet)
  const leases = await fetch(`${server.url}/v3/lease/leases`, { method: 'POST' })
  t.notMatch(await leases.text(), /"ID"/, 'its lease is revoked')
  t.match(await send(server, 'DELETE', '/a/1', undefined, present), unmet)
  t.equal((await send(server, 'PUT', '/a/1', { address }, absent)).status, 201)
  t.match(await send(server, 'PUT', '/a/1', other, absent), unmet)
  t.match(await send(server, 'DELETE', '/a/1', undefined, absent), unmet)
  t.match((await send(server, 'GET', '/a')).body, { instances: [{ address }] })
  t.equal((await send(server, 'PUT', '/a/1?ttl=600', other, present)).status, 204)
  const refused = { status: 400, body: { detail: /If-Match/ } }
  t.match(await send(server, 'PUT', '/a/1', { address }, { 'if-match': '"2"' }), refused)
  t.match(await send(server, 'DELETE', '/a/1', undefined, { 'if-none-match': '"2"' }), refused)
  t.match(await send(server, 'POST', '/a/1', undefined, absent), refused)
  t.match((await send(server, 'GET', '/a')).body, { instances: [other] })
  t.equal((await send(server, 'DELETE', '/a/1', undefined, present)).status, 204)
})

t.test('paths that no route takes are refused with a problem, too', async t => {
  await using server = await running()
  for (const [path, status, detail] of [
    ['/a/1/more', 404, /\/services\/<name>\/<id>/],
    ['/a/1/', 404, /\/services\/<name>\/<id>/],
    ['/a%zz', 400, /percent-encoded/],
    [`/a/${'x'.repeat(101)}`, 400, /too long/],
  ] as const) {
    const response = await fetch(`${server.url}/services${path}`)
    t.equal(response.status, status, path)
    t.match(response.headers.get('content-type'), /^application\/problem\+json/)
    t.match(await response.text(), detail)
  }
})

t.test('health with a time that is no date counts as unknown', async t => {
  await using server = await running()
  const Health = { state: 'unhealthy', since: 1_800_000_000_000_000 }
  await ask(server, 'PUT', '/services/a/1', JSON.stringify({ Addr: address, Check: { kind: 'tcp' }, Health }))
  t.match(await send(server, 'GET', '/a?all'), { status: 200, body: { instances: [{ health: 'unknown' }] } })
})

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth)

t.test('metadata that is nested too deeply is refused, and does not break lookups', async t => {
  await using server = await running()
  const register = (depth: number): Promise<Response> =>
    fetch(`${server.url}/services/a/1`, {
      method: 'PUT',
      body: `{"address":"${address}","metadata":${nested(depth)}}`,
    })
  for (const depth of [1_001, 7_000]) {
    const refused = await register(depth)
    t.equal(refused.status, 400)
    t.match(await refused.text(), /at most 1000 levels/)
  }
  t.equal((await register(1_000)).status, 201)
  await ask(server, 'PUT', '/services/a/2', `{"Addr":"${address}","Metadata":${nested(7_000)}}`)
  await ask(
    server,
    'PUT',
    '/services/a/3',
    `{"Addr":"${address}","Check":{"kind":"tcp","x":${nested(7_000)}}}`,
  )
  t.strictSame(idsOf(await send(server, 'GET', '/a?all')), ['1'], 'hand-written ones are left out')
})

t.test('an unhealthy instance that registers again gets the full time to recover', async t => {
  await using server = await running()
  const check = { kind: 'tcp', deregisterAfter: 60 }
  await send(server, 'PUT', '/a/1', { address, check })
  const stored = JSON.parse((await ask(server, 'GET', '/services/a/1')).text) as object
  const Health = { state: 'unhealthy', since: 100, reason: 'x' }
  await ask(server, 'PUT', '/services/a/1', JSON.stringify({ ...stored, Health }))
  await send(server, 'PUT', '/a/1', { address, check })
  t.strictSame(idsOf(await send(server, 'GET', '/a')), [], 'it is not healthy yet')
  const instance = decodeInstance((await ask(server, 'GET', '/services/a/1')).bytes)!
  t.match(verdictOn(instance, 9, 'x', 160), { isDead: false, health: { state: 'unhealthy', since: 160 } })
})

t.test('a long poll outlasts its token, but not the password of its user', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const { meta, streams } = server.node
    const root = { authorization: `Basic ${Buffer.from(`root:${PASSWORD}`).toString('base64')}` }
    const pollWithExpiringToken = async () => {
      const writer = { authorization: `Bearer ${(await signIn(caller, server)).tokens.writer}` }
      const answer = send(server, 'GET', '/w?wait', undefined, writer)
      await until(() => [...streams].some(({ watches }) => watches.size > 0), 'the long poll')
      meta.auth = { ...meta.auth, tokens: new Map() }
      t.equal((await send(server, 'GET', '/w', undefined, writer)).status, 401, 'a new request')
      return { answer }
    }
    const first = await pollWithExpiringToken()
    await ask(server, 'PUT', '/w/1', { Addr: address }, root)
    t.strictSame(idsOf(await first.answer), ['1'])
    const second = await pollWithExpiringToken()
    meta.auth = after(meta.auth, { kind: 'userChangePassword', name: 'writer', password: Buffer.from('new') })
    await ask(server, 'PUT', '/w/2', { Addr: address }, root)
    t.match(await second.answer, { status: 401, body: { code: 'authTokenInvalid' } })
  }),
)
