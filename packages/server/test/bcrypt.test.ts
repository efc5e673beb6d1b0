import t from 'tap'
import { Passwords } from '#src/auth/passwords.js'
import { fails, withServer } from './caller.js'
import { withUsers } from './users.js'

/** Made by an etcd from the password "pw", as a snapshot brings it. */
const HASH = Buffer.from('$2a$10$uBV6jt.Ny8wK9cujN2oCQ.atkSP.tePL0dnt.PgwWwU4WSXyz7lnu')

t.test("etcd's hashes of passwords are verified, beside our own", async t => {
  const passwords = new Passwords()
  t.same(await passwords.verify('pw', HASH), { ok: true, value: true })
  t.same(await passwords.verify('pW', HASH), { ok: true, value: false })
  t.same(await passwords.verify('', HASH), { ok: true, value: false })
  const own = await passwords.hash('pw')
  t.ok(own.ok)
  if (own.ok) t.same(await passwords.verify('pw', own.value), { ok: true, value: true })
})

t.test('what only looks like one opens nothing, and one that costs too much is not computed', async t => {
  const passwords = new Passwords()
  for (const text of ['$2a$31$uBV6jt.Ny8wK9cujN2oCQ.atkSP.tePL0dnt.PgwWwU4WSXyz7lnu', '$2a$10$', '$']) {
    t.same(await passwords.verify('pw', Buffer.from(text)), { ok: true, value: false })
  }
})

t.test('a password that is changed by its hash alone is that one, not the empty one', t =>
  withServer(t, async (caller, server) => {
    await withUsers(server)
    const { meta } = server.node
    const change = async (hashedPassword: string): Promise<void> => {
      meta.auth = { ...meta.auth, enabled: false }
      await caller.call('etcdserverpb.Auth/UserChangePassword', { name: 'reader', hashedPassword })
      meta.auth = { ...meta.auth, enabled: true }
    }
    const login = (password: string) =>
      caller.call('etcdserverpb.Auth/Authenticate', { name: 'reader', password })
    await fails(t, change('aGFzaA=='), 3, 'etcdserver: invalid auth management')
    await change(HASH.toString('base64'))
    await fails(t, login(''), 3, /authentication failed/)
    await t.resolves(login('pw'))
  }),
)
