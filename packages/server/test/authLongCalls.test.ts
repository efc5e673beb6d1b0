import { Metadata } from '@grpc/grpc-js'
import t from 'tap'
import { LIMITS } from '@kvorum/model'
import type { AuthCommand } from '@kvorum/placement'
import { SILENT } from '@kvorum/server'
import { closeEdge, createEdge, edgeLimits } from '#src/edge/edge.js'
import { openStream } from '#src/edge/stream.js'
import { REGISTRY, type AnyStream } from '#src/rpc/registry.js'
import { bytes, fails, withServer, type Caller } from './caller.js'
import type { FakeNode } from './fakeNode.js'
import { configOf, until, type Running } from './harness.js'
import { after, PASSWORD, withUsers } from './users.js'

const LOCK = 'v3lockpb.Lock/Lock'
const UNLOCK = 'v3lockpb.Lock/Unlock'
const CAMPAIGN = 'v3electionpb.Election/Campaign'
const name = bytes('w/name')

async function login(caller: Caller, user: string): Promise<Metadata> {
  const { token } = await caller.call('etcdserverpb.Auth/Authenticate', { name: user, password: PASSWORD })
  const metadata = new Metadata()
  metadata.set('token', token)
  return metadata
}

const waiting = (node: FakeNode): Promise<void> =>
  until(() => [...node.streams].some(stream => stream.watches.size > 0), 'a call that waits')

function expireTokens({ meta }: FakeNode, user: string): void {
  const tokens = [...meta.auth.tokens].map(
    ([hash, token]) => [hash, token.user === user ? { ...token, expires: 1 } : token] as const,
  )
  meta.auth = { ...meta.auth, tokens: new Map(tokens) }
}

/** `root` holds the lock, and `writer` waits for it with the key w/name/2. */
async function contended(caller: Caller, server: Running) {
  await withUsers(server)
  const [root, writer] = [await login(caller, 'root'), await login(caller, 'writer')]
  const { key } = await caller.call(LOCK, { name, lease: 1n }, root)
  const second = caller.begin(LOCK, { name, lease: 2n }, writer)
  await waiting(server.node)
  return { writer, second, unlock: () => caller.call(UNLOCK, { key }, root) }
}

t.test('a lock is given to who has waited for longer than a token lives', t =>
  withServer(t, async (caller, server) => {
    const { writer, second, unlock } = await contended(caller, server)
    expireTokens(server.node, 'writer')
    await unlock()
    t.same((await second.answer).key, bytes('w/name/2'))
    await fails(t, caller.call(LOCK, { name, lease: 2n }, writer), 16, 'etcdserver: invalid auth token')
  }),
)

t.test('an election is observed for longer than a token lives', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const stream = caller.open('v3electionpb.Election/Observe', await login(caller, 'writer'))
    stream.send({ name })
    stream.call.end()
    await waiting(server.node)
    expireTokens(server.node, 'writer')
    const root = await login(caller, 'root')
    const { leader } = await caller.call(CAMPAIGN, { name, lease: 1n }, root)
    await caller.call('v3electionpb.Election/Proclaim', { leader, value: bytes('b') }, root)
    await until(() => stream.got.length === 2 || stream.ended() !== null, 'both values')
    t.equal(stream.ended(), null)
    stream.call.cancel()
  }),
)

t.test('a lease is renewed for longer than a token lives, until the password changes', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const stream = caller.open('etcdserverpb.Lease/LeaseKeepAlive', await login(caller, 'writer'))
    for (const count of [1, 2]) {
      stream.send({ ID: 1n })
      await until(() => stream.got.length === count || stream.ended() !== null, 'a renewal')
      expireTokens(server.node, 'writer')
    }
    t.equal(stream.ended(), null)
    const { meta } = server.node
    meta.auth = after(meta.auth, { kind: 'userChangePassword', name: 'writer', password: bytes('new') })
    stream.send({ ID: 1n })
    await until(() => stream.ended() !== null, 'the end')
    t.equal(stream.got.length, 2)
  }),
)

t.test('with JSON Web Tokens, a candidate whose password changes leaves the queue', t =>
  withServer(
    t,
    async (caller, server) => {
      await withUsers(server)
      await caller.call(CAMPAIGN, { name, lease: 1n }, await login(caller, 'root'))
      const second = caller.begin(CAMPAIGN, { name, lease: 2n }, await login(caller, 'writer'))
      await waiting(server.node)
      const { meta } = server.node
      meta.auth = after(meta.auth, { kind: 'userChangePassword', name: 'writer', password: bytes('new') })
      await t.rejects(second.answer, /revision of auth store is old/)
      t.notOk(server.node.has('w/name/2'))
    },
    [`--auth-token=jwt,priv-key=${t.testdir({ secret: 's'.repeat(40) })}/secret,sign-method=HS256`],
  ),
)

t.test('a new password ends the wait for a lock', t =>
  withServer(t, async (caller, server) => {
    const { second } = await contended(caller, server)
    const { meta } = server.node
    meta.auth = after(meta.auth, { kind: 'userChangePassword', name: 'writer', password: bytes('new') })
    await fails(t, second.answer, 16, 'etcdserver: invalid auth token')
  }),
)

t.test('who loses the permission while waiting for a lock leaves the queue', t =>
  withServer(t, async (caller, server) => {
    const { second } = await contended(caller, server)
    const { meta } = server.node
    meta.auth = after(meta.auth, { kind: 'userRevokeRole', name: 'writer', role: 'w' })
    await fails(t, second.answer, 7, 'etcdserver: permission denied')
    t.notOk(server.node.has('w/name/2'), 'its key would block all who come later')
  }),
)

for (const rpc of [LOCK, CAMPAIGN] as const)
  t.test(`${rpc} leaves the queue when its user may only read any more`, t =>
    withServer(t, async (caller, server) => {
      await withUsers(server)
      await caller.call(rpc, { name, lease: 1n }, await login(caller, 'root'))
      const second = caller.begin(rpc, { name, lease: 2n }, await login(caller, 'writer'))
      const refused = fails(t, second.answer, 7, 'etcdserver: permission denied')
      await waiting(server.node)
      const { meta } = server.node
      const permission = { type: 'read', key: bytes('w/'), rangeEnd: bytes('w0') } as const
      meta.auth = after(meta.auth, { kind: 'roleGrant', role: 'w', permission })
      await until(() => !server.node.has('w/name/2'), 'its key is deleted')
      await refused
    }),
  )

const LOSSES: readonly AuthCommand[] = [
  { kind: 'userRevokeRole', name: 'writer', role: 'w' },
  { kind: 'userChangePassword', name: 'writer', password: bytes('new') },
  { kind: 'userDelete', name: 'writer' },
]

for (const loss of LOSSES)
  t.test(`a candidate that is refused after ${loss.kind} leaves the queue`, t =>
    withServer(t, async (caller, server) => {
      await withUsers(server)
      await caller.call(CAMPAIGN, { name, lease: 1n }, await login(caller, 'root'))
      const second = caller.begin(CAMPAIGN, { name, lease: 2n }, await login(caller, 'writer'))
      await waiting(server.node)
      const { meta } = server.node
      meta.auth = after(meta.auth, loss)
      await t.rejects(second.answer, /permission denied|invalid auth token/)
      t.notOk(server.node.has('w/name/2'), 'its key would lead, with nobody behind it')
    }),
  )

t.test('calls that wait for a lock do not keep their user from unlocking it', t =>
  withServer(
    t,
    async (caller, server) => {
      await withUsers(server)
      const writer = await login(caller, 'writer')
      const { key } = await caller.call(LOCK, { name, lease: 1n }, writer)
      const second = caller.begin(LOCK, { name, lease: 2n }, writer)
      await waiting(server.node)
      await fails(t, caller.call(LOCK, { name, lease: 3n }, writer), 8, 'etcdserver: too many requests')
      await caller.call(UNLOCK, { key }, writer)
      t.same((await second.answer).key, bytes('w/name/2'))
    },
    ['--max-requests-per-user=1'],
  ),
)

t.test('a token that is used while another is being renewed is renewed, too', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const [root, writer] = [await login(caller, 'root'), await login(caller, 'writer')]
    const { node } = server
    const soon = Date.now() + 200_000
    const all = [...node.meta.auth.tokens].map(
      ([hash, token]) => [hash, { ...token, expires: soon }] as const,
    )
    node.meta.auth = { ...node.meta.auth, tokens: new Map(all) }
    const asked = (kind: string): number => node.seen.filter(({ request }) => request.kind === kind).length
    node.seen.length = 0
    let release = (): void => {}
    node.held = new Promise(resolve => (release = resolve))
    const first = caller.call('etcdserverpb.KV/Range', { key: name }, root)
    await until(() => asked('meta') === 1, 'the first renewal')
    const second = caller.call('etcdserverpb.KV/Range', { key: name }, writer)
    await until(() => asked('read') === 2, 'the use of the second token')
    release()
    await Promise.all([first, second])
    await until(
      () => [...node.meta.auth.tokens.values()].every(({ expires }) => expires > soon),
      'both renewed',
    )
    t.equal(asked('meta'), 2, 'each once')
  }),
)

t.test('renewals are not read while their client takes no answers', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const token = String((await login(caller, 'root')).get('token')[0])
    const edge = createEdge(server.node, edgeLimits(configOf()), SILENT, 1000, null)
    t.teardown(() => closeEdge(edge))
    const rpc = REGISTRY.find(each => each.name === 'etcdserverpb.Lease/LeaseKeepAlive') as AnyStream
    const untaken: (() => void)[] = []
    const flows: boolean[] = []
    const stream = openStream(edge, rpc, {
      meta: {
        requireLeader: false,
        clientVersion: '',
        remote: '',
        host: '',
        certificateName: null,
        session: '',
        token,
      },
      decode: input => input,
      write: (_response, taken) => void untaken.push(taken),
      end: error => t.fail(`ended with ${error?.code}`),
      flow: reading => void flows.push(reading),
    })
    const sent = 2 * LIMITS.streamRequestsMax
    for (let count = 0; count < sent; count++) stream.receive({ ID: 1n })
    await until(() => untaken.length === sent, 'all answers')
    t.strictSame(flows, [false], 'paused')
    for (const take of untaken) take()
    t.strictSame(flows, [false, true], 'resumed')
    stream.cancelled()
  }),
)
