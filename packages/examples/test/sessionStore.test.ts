import { EventEmitter, once } from 'node:events'
import { promisify } from 'node:util'
import { fastifyCookie } from '@fastify/cookie'
import { fastifySession } from '@fastify/session'
import { fastify, type FastifyInstance } from 'fastify'
import type { KvorumClient } from 'kvorum'
import { startNode } from 'kvorum/embed'
import { simulate } from 'kvorum/testing'
import t from 'tap'
import { expressStore, SessionStore } from '#src/sessionStore.js'
import { connectAsToEtcd, whileOneHangs } from './hangingServer.js'

declare module 'fastify' {
  interface Session {
    user?: string
    visits?: number
  }
}

/** One server of a site. */
async function serverOf(
  db: KvorumClient,
  work: () => Promise<void> = () => Promise.resolve(),
): Promise<FastifyInstance> {
  const app = fastify()
  await app.register(fastifyCookie)
  await app.register(fastifySession, {
    secret: 'a secret of thirty-two characters',
    cookie: { secure: false, maxAge: 60_000 },
    saveUninitialized: false,
    store: new SessionStore(db),
  })
  app.post('/login', async request => {
    request.session.user = 'Ann Ä'
    return 'welcome'
  })
  app.post('/logout', async request => {
    await request.session.destroy()
    return 'bye'
  })
  app.get('/me', async ({ session }) => {
    session.visits = (session.visits ?? 0) + 1
    return { user: session.user ?? null, visits: session.visits }
  })
  app.get('/slow', async ({ session }) => {
    session.visits = 100
    await work()
    return 'done'
  })
  return app
}

const cookieOf = ({ cookies }: { cookies: { name: string; value: string }[] }): Record<string, string> =>
  Object.fromEntries(cookies.map(({ name, value }) => [name, value]))

t.test('who logs in at one server is known to the others, until they log out', async t => {
  await using node = await startNode()
  const [one, other] = [await serverOf(node.db), await serverOf(node.db)]
  const cookies = cookieOf(await one.inject({ method: 'POST', url: '/login' }))
  t.same((await other.inject({ url: '/me', cookies })).json(), { user: 'Ann Ä', visits: 1 })
  t.same((await one.inject({ url: '/me', cookies })).json(), { user: 'Ann Ä', visits: 2 })
  t.same((await one.inject({ url: '/me' })).json(), { user: null, visits: 1 }, 'a stranger')
  await other.inject({ method: 'POST', url: '/logout', cookies })
  t.same((await one.inject({ url: '/me', cookies })).json(), { user: null, visits: 1 })
})

t.test('a request that was under way at the logout logs nobody in again', async t => {
  await using node = await startNode()
  const [begun, goOn] = [new EventEmitter(), new EventEmitter()]
  const app = await serverOf(node.db, async () => {
    begun.emit('now')
    await once(goOn, 'now')
  })
  const cookies = cookieOf(await app.inject({ method: 'POST', url: '/login' }))
  const isBegun = once(begun, 'now')
  const slow = app.inject({ url: '/slow', cookies })
  // Such a request is sent once somebody waits for it.
  const answer = slow.then(response => response.body)
  await isBegun
  await app.inject({ method: 'POST', url: '/logout', cookies })
  goOn.emit('now')
  t.equal(await answer, 'done')
  t.same((await app.inject({ url: '/me', cookies })).json(), { user: null, visits: 1 })
  t.equal(await node.db.count({ prefix: 'sessions/live/' }), 1, 'that of the last request alone')
})

t.test('sessions end with their cookies', async t => {
  await using node = await startNode()
  const store = new SessionStore(node.db)
  const session = (expires: Date | null) => ({ cookie: { originalMaxAge: null, expires } })
  const save = (id: string, expires: Date | null): Promise<void> =>
    new Promise((resolve, reject) =>
      store.set(id, session(expires), error => (error === undefined ? resolve() : reject(error as Error))),
    )
  await save('hour', new Date(Date.now() + 3_600_000))
  await save('unknown', null)
  await save('browser', false as never)
  const watch = node.db.watch({ prefix: 'sessions/' }, { only: 'delete' })
  await watch.started
  await save('over', new Date(Date.now() - 1_000))
  const seconds = async (id: string): Promise<number> => {
    const entry = await node.db.get(`sessions/live/${id}`)
    return (await node.db.leaseTimes(entry!.lease)).granted
  }
  const hour = await seconds('hour')
  t.ok(hour >= 3_600 && hour < 3_650, `${hour}`)
  t.ok((await seconds('unknown')) >= 86_400)
  t.ok((await seconds('browser')) >= 86_400)
  for await (const { entry } of watch) {
    t.equal(entry.name, 'sessions/live/over')
    break
  }
})

t.test('a stored session that is not JSON is reported to the callback', async t => {
  await using node = await startNode()
  await node.db.put('sessions/live/broken', '{')
  const error = await new Promise(resolve => new SessionStore(node.db).get('broken', resolve))
  t.type(error, SyntaxError)
})

t.test('the store for Express extends its base class, and keeps active sessions alive', async t => {
  await using node = await startNode()
  class Store extends EventEmitter {}
  const store = expressStore(Store, node.db)
  t.type(store, Store)
  const session = (user: string, ms: number) => ({
    user,
    cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) },
  })
  await promisify(store.set)('id', session('saved', 600_000))
  await promisify(store.touch)('id', session('outdated', 3_600_000))
  t.match(await promisify(store.get)('id'), { user: 'saved' })
  const { lease } = (await node.db.get('sessions/live/id'))!
  t.ok((await node.db.leaseTimes(lease)).granted > 3_000)
  await promisify(store.destroy)('id')
  await promisify(store.touch)('id', session('outdated', 3_600_000))
  t.equal(await promisify(store.get)('id'), null)
})

t.test('a save or touch that arrives late does not undo a newer save', async t => {
  for (const late of ['set', 'touch'] as const) {
    await simulate({ seed: 1 }, async simulation => {
      const db = connectAsToEtcd(simulation)
      const store = expressStore(EventEmitter, db)
      const session = (user: string, ms: number) => ({
        user,
        cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) },
      })
      await promisify(store.set)('id', session('old', 3_000_000))
      await whileOneHangs(simulation, async () => {
        for (const _ of simulation.faults.nodes) await promisify(store[late])('id', session('old', 3_000_000))
        await promisify(store.set)('id', session('new', 9_000_000))
      })
      const entry = (await db.get('sessions/live/id'))!
      t.match(entry.json(), { user: 'new' })
      t.ok((await db.leaseTimes(entry.lease)).granted >= 9_000, late)
    })
  }
})
