import { createHook } from 'node:async_hooks'
import t, { type Test } from 'tap'
import { LIMITS, ok, type Result } from '@kvorum/model'
import { SILENT } from '@kvorum/server'
import { AuthService } from '#src/auth/authService.js'
import { LoginQueue } from '#src/auth/loginQueue.js'
import { SimpleTokens } from '#src/auth/simpleTokens.js'
import { closeEdge, createEdge, edgeLimits, type Edge } from '#src/edge/edge.js'
import { authenticate } from '#src/rpc/auth.js'
import { withServer } from './caller.js'
import { configOf, until, type Running } from './harness.js'
import { after, PASSWORD, withUsers } from './users.js'

const META = {
  requireLeader: false,
  clientVersion: '',
  remote: '',
  host: 'here',
  certificateName: null,
  token: '',
  session: '',
}
const TOKEN = /^\w{16}\.\d+$/
const REFUSED = { ok: false, error: { code: 'tooManyRequests' } }

interface Member {
  readonly node: Running['node']
  readonly auth: AuthService
  /** The token, or the error's code. */
  readonly logIn: (name: string, password?: string, signal?: AbortSignal) => Promise<string>
  readonly hashes: () => number
}

const many = <Value>(count: number, make: (at: number) => Promise<Value>): Promise<Value[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => make(at)))

const withMember = (t: Test, work: (member: Member) => Promise<void>): Promise<void> =>
  withServer(t, async (_caller, server) => {
    await withUsers(server)
    const config = configOf()
    const standing = createEdge(server.node, edgeLimits(config), SILENT, 1000, config.dataDir)
    const auth = new AuthService(new SimpleTokens(300_000), standing.limits, () => 0)
    const edge: Edge = { ...standing, auth }
    let hashes = 0
    const hook = createHook({
      init: (_id, type) => void (hashes += Number(type === 'SCRYPTREQUEST')),
    }).enable()
    t.teardown(() => (hook.disable(), closeEdge(standing)))
    const logIn: Member['logIn'] = async (
      name,
      password = PASSWORD,
      signal = new AbortController().signal,
    ) => {
      const result = await authenticate(edge, { name, password }, { meta: META, signal })
      return result.ok ? result.value.token! : result.error.code
    }
    await work({ node: server.node, auth, logIn, hashes: () => hashes })
  })

t.test('more clients than there can be tokens log in at once, and all stay logged in', t =>
  withMember(t, async ({ node, auth, logIn, hashes }) => {
    const names = ['reader', 'writer']
    const tokens = await many(LIMITS.authTokensMax + 100, at => logIn(names[at % 2]!))
    const users = await many(tokens.length, at => auth.tokens.read(node, tokens[at]!, node.meta.auth))
    t.ok(users.every((user, at) => user.ok && user.value === names[at % 2]))
    t.equal(hashes(), LIMITS.passwordHashesMax)
    const first = tokens.slice(0, LIMITS.authTokensUnshared)
    t.equal(new Set(first).size, first.length, 'tokens are shared only when there are many')
  }),
)

t.test('a changed password is not remembered, and gets no token of the new one', t =>
  withMember(t, async ({ node, auth, logIn }) => {
    await many(LIMITS.authTokensUnshared, () => logIn('root'))
    const [old, oldUser] = [await logIn('reader'), node.meta.auth.users.get('reader')!]
    t.equal(await logIn('reader'), old)
    const hashed = await auth.passwords.hash('new')
    if (!hashed.ok) throw new Error(hashed.error.code)
    node.meta.auth = after(node.meta.auth, {
      kind: 'userChangePassword',
      name: 'reader',
      password: hashed.value,
    })
    t.equal(await logIn('reader'), 'authFailed')
    t.same(await auth.tokens.read(node, await logIn('reader', 'new'), node.meta.auth), ok('reader'))
    t.match(await auth.tokens.issue(node, oldUser, node.meta.auth), {
      ok: false,
      error: { code: 'authFailed' },
    })
  }),
)

t.test('a token that is gone, or would expire early, is not shared', t =>
  withMember(t, async ({ node: { meta }, logIn }) => {
    await many(LIMITS.authTokensUnshared, () => logIn('root'))
    const shared = await logIn('reader')
    const aged = [...meta.auth.tokens].map(
      ([hash, token]) => [hash, { ...token, expires: token.expires - 100_000 }] as const,
    )
    for (const tokens of [aged, []]) {
      meta.auth = { ...meta.auth, tokens: new Map(tokens) }
      const token = await logIn('reader')
      t.match(token, TOKEN)
      t.not(token, shared)
    }
  }),
)

t.test('of many guesses at once only a few are checked, even against a remembered password', t =>
  withMember(t, async ({ logIn }) => {
    t.match(await logIn('reader'), TOKEN)
    const results = await many(50, at => logIn('reader', at === 10 ? PASSWORD : `guess ${at}`))
    t.same(results, [...Array<string>(6).fill('authFailed'), ...Array<string>(44).fill('tooManyRequests')])
  }),
)

t.test('a client that repeats an outdated password does not lock out others at its address', t =>
  withMember(t, async ({ node, auth, logIn, hashes }) => {
    const results = await many(50, () => logIn('reader', 'outdated'))
    t.same(new Set(results), new Set(['authFailed']))
    t.equal(hashes(), LIMITS.passwordHashesMax)
    t.equal(auth.logins.waitMs('reader', META.host), 0)
    const hashed = await auth.passwords.hash('outdated')
    if (!hashed.ok) throw new Error(hashed.error.code)
    node.meta.auth = after(node.meta.auth, {
      kind: 'userChangePassword',
      name: 'reader',
      password: hashed.value,
    })
    t.match(await logIn('reader', 'outdated'), TOKEN, 'it works as soon as it is the right one')
  }),
)

t.test('a login whose client has gone costs no hash', t =>
  withMember(t, async ({ auth, logIn, hashes }) => {
    const release = block(auth.loginQueue)
    const gone = new AbortController()
    const result = logIn('reader', PASSWORD, gone.signal)
    await until(() => auth.loginQueue.waiting === 1, 'it waits')
    gone.abort()
    release()
    t.equal(await result, 'canceled')
    t.equal(hashes(), 0)
  }),
)

/** Takes all places until the returned function is called. */
function block(queue: LoginQueue): () => void {
  let release = (): void => {}
  const held = new Promise<Result<null>>(resolve => (release = () => resolve(ok(null))))
  void many(LIMITS.passwordHashesMax, () => queue.run('', 0, () => held))
  return release
}

t.test('addresses take turns', async t => {
  const queue = new LoginQueue()
  const release = block(queue)
  const order: string[] = []
  const logins = 'a a a a b b c'.split(' ').map(host => queue.run(host, 0, async () => ok(order.push(host))))
  release()
  await Promise.all(logins)
  t.equal(order.join(' '), 'a b c a b a a')
})

t.test('the queue is limited in size and in time, and survives a login that throws', async t => {
  let now = 0
  const queue = new LoginQueue(() => now)
  const logIn = (bytes: number): Promise<Result<string>> => queue.run('a', bytes, async () => ok('token'))
  const release = block(queue)
  const large = logIn(LIMITS.waitingLoginsBytesMax)
  t.match(await logIn(0), REFUSED)
  now += LIMITS.loginWaitMs + 1
  const other = queue.run('b', 0, async () => ok('token'))
  release()
  t.same(await other, ok('token'), 'another address gets in')
  t.match(await large, REFUSED)
  await many(5, () => t.rejects(queue.run('a', 0, () => Promise.reject(new Error('no thread')))))
  t.same(await logIn(0), ok('token'))
  t.equal(queue.waiting, 0)
})
