import { rmSync } from 'node:fs'
import { KvorumClient } from '@kvorum/client'
import { LevelEngine } from '@kvorum/storage'
import t from 'tap'
import { Cluster } from './cluster.js'
import { stateOf } from './damaging.js'
import { kvorum, succeeds } from './realEtcd.js'
import type { ServerProcess } from './serverProcess.js'
import { holds } from './until.js'

/** A member that joined has to ask again who it is, and the shards are no longer those that it has. */
t.setTimeout(600_000)

const KEYS = ['a', 'h', 'n', 'q', 'u', 'z']

/** Deletes them with their checksum. Leaves the rows of the shards, as in a member that stopped before it had the meta group's snapshot. */
async function loseMetaRows(node: ServerProcess): Promise<void> {
  const engine = await LevelEngine.open(stateOf(node))
  const bounds = { reverse: false, values: false, rowsMax: 1_000, bytesMax: 2 ** 20 }
  const { pages } = await engine.fetch({
    gets: [],
    scans: [{ gte: Buffer.from('M'), lt: Buffer.from('O'), ...bounds }],
  })
  await engine.batch(
    pages[0]!.rows.map(({ key }) => ({ key, value: null })),
    { sync: true },
  )
  await engine.close()
}

const loseStore = async (node: ServerProcess): Promise<void> => rmSync(stateOf(node), { recursive: true })

/** The shards of which the member has a replica with applied entries; none while it cannot answer. */
async function shardsOf({ plan }: ServerProcess): Promise<string> {
  const response = await fetch(`${plan.clientUrl}/kvorum/v1/admin/groups`, { method: 'POST', body: '{}' })
  const { groups = [] } = (await response.json()) as { groups?: { group?: string; applied?: string }[] }
  return groups
    .flatMap(({ group, applied }) => (group && applied ? [group] : []))
    .sort()
    .join()
}

for (const [what, lose] of [
  ['the state of the meta group', loseMetaRows],
  ['its state store', loseStore],
] as const)
  void t.test(`a new member is down without ${what} while shards are split and merged`, async t => {
    const cluster = await Cluster.start(t, { flags: ['--initial-split-keys=g,m,p'] })
    const client = new KvorumClient({ endpoints: cluster.endpoints, timeoutMs: 20_000 })
    t.teardown(() => client.close())
    const flags = [`--endpoints=${cluster.endpoints.join()}`, '--command-timeout=30s']
    for (const key of KEYS) await client.put(key, 'old')
    // Merges need a level, which cannot be raised while a member is down.
    await holds(
      'the first merge',
      async () => (await kvorum('shard', 'merge', '1', '2', ...flags)).status === 0,
    )
    const { server, peerUrl } = await cluster.newcomer('n4')
    await client.addMember([peerUrl])
    server.start()
    await server.healthy()
    await holds('it to have all shards', async () => (await shardsOf(server)) === '1,3,4')
    await server.stop('SIGTERM')
    await lose(server)

    await succeeds(t, kvorum('shard', 'split', '--at=t', ...flags), 'split')
    await holds(
      'the second merge',
      async () => (await kvorum('shard', 'merge', '1', '3', ...flags)).status === 0,
    )
    await client.delete('q')
    await client.put('z', 'new')
    const own = new KvorumClient({ endpoints: server.plan.clientUrl, timeoutMs: 20_000 })
    t.teardown(() => own.close())
    for (const start of ['first', 'second']) {
      server.start()
      await server.healthy()
      await holds('it to have the new shards', async () => (await shardsOf(server)) === '1,4,5')
      t.strictSame(
        (await own.range({ all: true })).entries.map(entry => `${entry.name} ${entry.text()}`),
        ['a old', 'h old', 'n old', 'u old', 'z new'],
        `its keys after the ${start} restart`,
      )
      await succeeds(t, kvorum('check', ...flags), 'all members have the same data')
      await server.stop('SIGTERM')
    }
  })
