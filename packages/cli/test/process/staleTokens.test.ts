import t from 'tap'
import { connect } from '#src/connect.js'
import { Cluster } from './cluster.js'
import { put } from './moving.js'
import { clientOf, ROOT } from './replacement.js'

t.setTimeout(180_000)

const key = Buffer.from('k')

t.test("the command's streams log in again when their token is no longer valid", async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const root = clientOf(t, cluster.endpoints, ROOT)
  const user = { name: ROOT.username, password: ROOT.password }
  await root.call('etcdserverpb.Auth/UserAdd', user)
  await root.call('etcdserverpb.Auth/UserGrantRole', { user: user.name, role: 'root' })
  await root.call('etcdserverpb.Auth/AuthEnable', {})
  const { header } = await put(root, 'k', 'first')
  const connection = await connect({
    endpoints: cluster.endpoints,
    auth: ROOT,
    tls: null,
    dialTimeoutMs: 30_000,
    requestTimeoutMs: 30_000,
    keepAliveMs: 30_000,
    keepAliveTimeoutMs: 30_000,
    requestBytesMax: 0,
    responseBytesMax: 0,
    debug: false,
  })
  t.teardown(() => connection.close())
  /** Setting the same password again ends all tokens, without a wait for them to expire. */
  const outdateToken = async (): Promise<void> => {
    await connection.call('etcdserverpb.KV/Range', { key })
    await root.call('etcdserverpb.Auth/UserChangePassword', user)
  }

  await t.test('a watch', async t => {
    await outdateToken()
    const watch = connection.watch({ key, start_revision: header!.revision })[Symbol.asyncIterator]()
    t.match((await watch.next()).value, { canceled: false, events: [{ kv: { version: 1 } }] }, 'a new one')
    await outdateToken()
    await put(root, 'k', 'second')
    t.match((await watch.next()).value, { canceled: false, events: [{ kv: { version: 2 } }] }, 'an open one')
    await watch.return?.()
  })

  const downloads: Readonly<Record<string, () => AsyncIterable<unknown>>> = {
    'a range in pieces': () => connection.rangeStream({ key }),
    'a snapshot': () => connection.snapshot(),
    'a file for a backup': () => connection.fetchPast({}),
  }
  for (const [name, download] of Object.entries(downloads))
    await t.test(name, async t => {
      await outdateToken()
      const pieces: unknown[] = []
      for await (const piece of download()) pieces.push(piece)
      t.not(pieces.length, 0)
    })
})
