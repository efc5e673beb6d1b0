import t, { type Test } from 'tap'
import type { RawClient } from '@kvorum/client'
import { utf8 } from '@kvorum/model'
import { Cluster } from './cluster.js'
import { awkwardWrites, caughtUp, eventsOf, following, put, revisionOf } from './moving.js'
import { kvorum } from './realEtcd.js'
import { clientOf } from './replacement.js'

t.setTimeout(180_000)

interface Two {
  readonly source: RawClient
  readonly destination: RawClient
  readonly argv: readonly string[]
}

/** An empty cluster is a copy of any other at its first revision. */
async function two(t: Test, destinationFlags: readonly string[] = []): Promise<Two> {
  const [here, there] = await Promise.all([
    Cluster.start(t, { nodes: 1 }),
    Cluster.start(t, { nodes: 1, flags: destinationFlags }),
  ])
  const argv = [
    there.endpoints[0]!,
    `--endpoints=${here.endpoints[0]!}`,
    '--command-timeout=60s',
    '--dial-timeout=60s',
  ]
  return { source: clientOf(t, here.endpoints), destination: clientOf(t, there.endpoints), argv }
}

t.test(
  'every revision is copied, and a switch-over either completes or leaves the source in service',
  async t => {
    const { source, destination, argv } = await two(t)
    await awkwardWrites(source)
    const follower = following(t, argv)
    await caughtUp(source, destination, follower)

    await source.call('etcdserverpb.Auth/RoleAdd', { name: 'late' })
    t.match(await kvorum('switch-over', ...argv), {
      status: 1,
      stderr: 'role late exists only in the source',
    })
    await destination.call('etcdserverpb.Auth/RoleAdd', { name: 'late' })
    t.match(await kvorum('switch-over', ...argv, '--max-pause=0'), {
      status: 1,
      stderr: 'The source accepts writes again',
    })

    await put(source, 'last')
    const { ID } = await source.call('etcdserverpb.Lease/LeaseGrant', { TTL: 777 })
    const { leases } = await source.call('etcdserverpb.Lease/LeaseLeases', {})
    const last = await revisionOf(source)
    t.match(await kvorum('switch-over', ...argv, '--max-pause=60s'), {
      status: 0,
      stdout: `Switched over at revision ${last},`,
    })
    t.same(await eventsOf(destination, 2, last), await eventsOf(source, 2, last))
    t.match(await destination.call('etcdserverpb.Lease/LeaseTimeToLive', { ID }), { grantedTTL: 777 })
    const copies = await destination.call('etcdserverpb.Lease/LeaseLeases', {})
    t.same(
      copies.leases.filter(copy => !copy.ID.toString(16).startsWith('6b766d76')),
      leases,
    )
    await t.rejects(source.call('etcdserverpb.KV/DeleteRange', { key: utf8('last') }), /corrupt/)
    t.equal(await follower.ended(), 0, follower.text)
    t.match(await kvorum('switch-over', ...argv), { status: 1, stderr: 'already complete' })
  },
)

t.test('a destination that cannot be kept equal is refused', async t => {
  const { source, destination, argv } = await two(t)
  const refuses = async (stderr: string, given = argv): Promise<boolean> =>
    t.match(await kvorum('follow', ...given), { status: 1, stderr })
  const follower = following(t, argv)
  await follower.printed(/Caught up/)
  await put(destination, 'key', 'of a stranger')
  t.equal(await follower.ended(), 1)
  t.match(follower.text, 'it is at revision 2, ahead of the source at 1')

  for (const value of ['one', 'two', 'three']) await put(source, 'key', value)
  await refuses('at revision 2, the key "key" has a different value')
  await source.call('etcdserverpb.KV/Compact', { revision: 4 })
  await refuses('the source has already compacted')
  await refuses('the same cluster id', [argv[0]!, `--endpoints=${argv[0]!}`])
  t.equal(await revisionOf(destination), 2, 'nothing was written')
  const sharded = await Cluster.start(t, { nodes: 1, flags: ['--initial-split-keys=m'] })
  await refuses('the destination has 2 shards', [sharded.endpoints[0]!, ...argv.slice(1)])
})

t.test('the follower waits at a write that is too large, so that leases stay alive', async t => {
  const { source, argv } = await two(t, ['--max-txn-ops=2'])
  const success = ['a', 'b', 'c'].map(key => ({ request_put: { key: utf8(key) } }))
  await source.call('etcdserverpb.KV/Txn', { success })
  const follower = following(t, argv)
  await follower.printed(/too large/)
  t.match(await kvorum('switch-over', ...argv), { status: 1, stderr: 'a higher --max-txn-ops' })
  t.equal(follower.status, null, 'it is still running')
  t.equal(follower.text.match(/Waiting: revision 2 is too large/g)?.length, 1, follower.text)
  t.notMatch(follower.text, 'Following from')
})
