import t from 'tap'
import { withServer } from './caller.js'
import { running, until } from './harness.js'
import { ask, listen } from './keys.js'
import { after, PASSWORD, signIn, withUsers } from './users.js'

const basic = (name: string, password = PASSWORD): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}`,
})
const bearer = (token: string): Record<string, string> => ({ authorization: `Bearer ${token}` })

t.test('users: by token and by password', t =>
  withServer(t, async (caller, server) => {
    t.equal((await ask(server, 'PUT', '/w/0', 'x', basic('nobody'))).status, 201, 'nobody is asked yet')
    await withUsers(server)
    const { tokens, expired } = await signIn(caller, server)
    const nobody = await ask(server, 'GET', '/r/1')
    t.match(nobody, { status: 401, body: { code: 'userNameEmpty', next: /Authorization/ } })
    t.match(nobody.headers.get('www-authenticate'), /Basic realm="kvorum"/)
    for (const writer of [bearer(tokens.writer), basic('writer')]) {
      t.match(await ask(server, 'PUT', '/w/1', 'x', writer), { status: /20[14]/ })
      t.equal((await ask(server, 'GET', '/w/1', undefined, writer)).text, 'x')
      t.equal((await ask(server, 'GET', '/w/?prefix', undefined, writer)).status, 200)
      for (const [method, path] of [
        ['GET', '/r/1'],
        ['GET', '/?prefix'],
        ['GET', '/?prefix&wait'],
        ['GET', '/r/1?watch'],
        ['DELETE', '/r/1'],
        ['PUT', '/r/1'],
      ] as const)
        t.match(
          await ask(server, method, path, method === 'PUT' ? 'x' : undefined, writer),
          { status: 403, body: { code: 'permissionDenied' } },
          `${method} ${path}`,
        )
      const events = listen(server, '/w/?watch&prefix', writer)
      await until(() => events.status() === 200, 'the stream')
      events.close()
    }
    t.match(await ask(server, 'GET', '/w/1', undefined, basic('writer', 'wrong')), {
      status: 401,
      body: { code: 'authFailed' },
    })
    for (const token of [expired, 'nonsense'])
      t.match(await ask(server, 'GET', '/w/1', undefined, bearer(token)), {
        status: 401,
        body: { code: 'authTokenInvalid' },
      })
    const issued = (): number => server.node.meta.auth.tokens.size
    await ask(server, 'GET', '/w/1', undefined, basic('writer'))
    const before = issued()
    await Promise.all(Array.from({ length: 5 }, () => ask(server, 'GET', '/w/1', undefined, basic('writer'))))
    t.equal(issued(), before, 'the password is looked at once')
    server.node.meta.auth = { ...server.node.meta.auth, tokens: new Map() }
    t.equal((await ask(server, 'GET', '/w/1', undefined, basic('writer'))).status, 200, 'a new token is got')
  }),
)

t.test('a password that is in use cannot be guessed without waiting', t =>
  withServer(t, async (_caller, server) => {
    await withUsers(server)
    const statusWith = async (password: string): Promise<number> =>
      (await ask(server, 'GET', '/r/?prefix', undefined, basic('reader', password))).status
    t.equal(await statusWith(PASSWORD), 200)
    const now = performance.now()
    t.capture(performance, 'now', () => now)
    for (let guess = 0; guess < 5; guess++) t.equal(await statusWith(`guess ${guess}`), 401)
    t.equal(await statusWith('another guess'), 429)
    t.equal(await statusWith(PASSWORD), 429, 'the right guess gets the same response')
  }),
)

t.test('a wrong password that is repeated counts once, and works as soon as it is right', t =>
  withServer(t, async (_caller, server) => {
    await withUsers(server)
    const statusOf = async (name: string, password: string): Promise<number> =>
      (await ask(server, 'GET', '/r/?prefix', undefined, basic(name, password))).status
    for (let poll = 0; poll < 8; poll++) t.equal(await statusOf('reader', 'outdated'), 401)
    t.equal(await statusOf('reader', PASSWORD), 200)
    t.equal(await statusOf('new', PASSWORD), 401)
    const { meta } = server.node
    const { password } = meta.auth.users.get('reader')!
    meta.auth = after(
      meta.auth,
      { kind: 'userAdd', name: 'new', password },
      { kind: 'userGrantRole', name: 'new', role: 'r' },
    )
    t.equal(await statusOf('new', PASSWORD), 200)
  }),
)

t.test('repeats of a wrong password count as requests in progress', t =>
  withServer(
    t,
    async (_caller, server) => {
      await withUsers(server)
      const statuses: number[] = []
      const poll = async (): Promise<unknown> =>
        statuses.push((await ask(server, 'GET', '/r/1', undefined, basic('reader', 'outdated'))).status)
      await poll()
      let release = (): void => {}
      server.node.held = new Promise(resolve => (release = resolve))
      const polls = [poll(), poll(), poll()]
      await until(() => statuses.length > 1, 'one is refused')
      server.node.held = null
      release()
      await Promise.all(polls)
      t.same(statuses, [401, 429, 401, 401])
    },
    ['--max-pending-requests=2'],
  ),
)

t.test('whoever may write and not read, writes', t =>
  withServer(t, async (_caller, server) => {
    await withUsers(server)
    const { password } = server.node.meta.auth.users.get('writer')!
    const log = { type: 'write', key: Buffer.from('log/'), rangeEnd: Buffer.from('log0') } as const
    server.node.meta.auth = after(
      server.node.meta.auth,
      { kind: 'userAdd', name: 'logger', password },
      { kind: 'roleAdd', role: 'log' },
      { kind: 'roleGrant', role: 'log', permission: log },
      { kind: 'userGrantRole', name: 'logger', role: 'log' },
    )
    const put = await ask(server, 'PUT', '/log/1', 'x', basic('logger'))
    t.equal(put.status, 204)
    t.equal(
      (await ask(server, 'GET', '/log/1', undefined, basic('root'))).headers.get('etag'),
      put.headers.get('etag'),
    )
    for (const [method, condition] of [
      ['GET', {}],
      ['PUT', { 'if-none-match': '*' }],
    ] as const)
      t.equal(
        (await ask(server, method, '/log/1', undefined, { ...basic('logger'), ...condition })).status,
        403,
      )
  }),
)

t.test('pages of other sites: as at the gateway', async t => {
  await using server = await running(['--cors=https://a.example', '--host-whitelist=localhost'])
  t.equal((await ask(server, 'GET', '/a')).status, 421, 'another host')
  await using open = await running(['--cors=https://a.example'])
  const from = async (origin: string) =>
    (await ask(open, 'GET', '/a', undefined, { origin })).headers.get('access-control-allow-origin')
  t.strictSame(
    [await from('https://a.example'), await from('https://b.example')],
    ['https://a.example', null],
  )
  const asked = await ask(open, 'OPTIONS', '/a', undefined, { origin: 'https://a.example' })
  t.match(asked.headers.get('access-control-allow-headers'), /if-match/)
  t.match(asked.headers.get('access-control-expose-headers'), /etag/)
  t.match(asked.headers.get('access-control-allow-methods'), /DELETE/)
  const gateway = await fetch(`${open.url}/v3/kv/range`, {
    method: 'OPTIONS',
    headers: { origin: 'https://a.example' },
  })
  t.equal(gateway.headers.get('access-control-allow-headers'), 'accept, content-type, authorization')
  const put = JSON.stringify({ do: [{ op: 'put', key: 'a', value: 'x' }] })
  const send = (type: string, origin: Record<string, string> = { origin: 'https://b.example' }) =>
    ask(open, 'POST', '', put, { 'content-type': type, ...origin })
  for (const type of ['text/plain', 'application/x-www-form-urlencoded'])
    t.match(
      await send(type),
      { status: 415, body: { code: 'unsupportedMediaType' } },
      'sent without being asked for',
    )
  t.equal(open.node.revision, 1)
  t.equal((await send('application/json')).status, 200, 'a browser has asked before')
  t.equal((await send('text/plain', {})).status, 200, 'a program')
})

t.test('HTTP may have addresses of its own', async t => {
  await using server = await running(['--listen-client-http-urls=http://127.0.0.1:0'])
  t.equal((await ask(server, 'GET', '/a')).status, 421)
  const { port } = server.server.addresses[1]!
  t.equal((await fetch(`http://127.0.0.1:${port}/kv/a`)).status, 404)
})
