import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '@kvorum/client'
import { Cluster } from './cluster.js'
import { temporaryDirectory } from './realEtcd.js'

/** Role changes run one after another, so a call waits for all those before it. How long that takes is not under test. */
const TIMEOUT_MS = 120_000
t.setTimeout(TIMEOUT_MS)

const ROLES_PER_MEMBER = 30
const auth = { username: 'root', password: 'secret' }

for (const tokens of ['simple', 'jwt'])
  t.test(`${tokens} tokens: roles are added in parallel at all members, and writes go on`, async t => {
    const key = join(temporaryDirectory(t), 'key')
    writeFileSync(key, 's'.repeat(40))
    const kind = tokens === 'jwt' ? `jwt,priv-key=${key},sign-method=HS256` : tokens
    const cluster = await Cluster.start(t, { flags: [`--auth-token=${kind}`, '--initial-split-keys=m'] })
    const clients = await Promise.all(cluster.endpoints.map(one => connect({ endpoints: [one], auth })))
    t.teardown(() => Promise.all(clients.map(db => db.close())))
    const { users } = clients[0]!
    await users.add(auth.username, { password: auth.password })
    await users.grant('root', 'root')
    await users.enable()

    let isDone = false
    const writers = clients.map(async db => {
      for (let count = 0; !isDone; count++) await db.put(count % 2 === 0 ? 'a' : 'z', 'v')
    })
    const added = clients.flatMap((db, member) =>
      Array.from({ length: ROLES_PER_MEMBER }, (_, at) =>
        db.users.addRole(`role-${member}-${at}`, { timeoutMs: TIMEOUT_MS }),
      ),
    )
    const allAdded = Promise.allSettled(added).finally(() => (isDone = true))
    const [writes, changes] = await Promise.all([Promise.allSettled(writers), allAdded])
    const failures = [...writes, ...changes].filter(each => each.status === 'rejected')
    t.strictSame(
      failures.map(({ reason }) => String(reason)),
      [],
    )
    t.equal((await users.roles()).filter(name => name.startsWith('role-')).length, added.length)
  })
