import t from 'tap'
import { codec } from '@kvorum/protocol'
import type { BboltEntry } from '@kvorum/storage'
import { UNUSABLE_HASH } from '#src/auth/passwords.js'
import { readAuth } from '#src/snapshot/authBuckets.js'
import { changeOf } from '#src/takeover/changes.js'

const userRow = (name: string, noPassword: boolean): BboltEntry => ({
  key: Buffer.from(name),
  value: Buffer.from(
    codec('authpb.User').encode({ name: Buffer.from(name), options: { no_password: noPassword } }),
  ),
})

t.test('a user whose password was emptied in etcd can be given a new one', async t => {
  const { users } = await readAuth({
    entries: async function* (bucket) {
      if (bucket === 'authUsers') yield [userRow('emptied', false), userRow('certified', true)]
    },
  })
  t.same(users.get('emptied')?.password, UNUSABLE_HASH)
  t.equal(users.get('certified')?.password.length, 0, 'unlike one that never has a password')

  const logged = codec('etcdserverpb.InternalRaftRequest').encode({
    auth_user_change_password: { name: 'emptied' },
  })
  t.match(changeOf(logged, 1).change, { command: { password: UNUSABLE_HASH } })
})
