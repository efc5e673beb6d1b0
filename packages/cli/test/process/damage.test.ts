import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { KvorumClient } from '@kvorum/client'
import t from 'tap'
import { Cluster } from './cluster.js'
import { damage, segmentOf, stateFiles, stateOf } from './damaging.js'
import { kvorum } from './realEtcd.js'
import type { ServerProcess } from './serverProcess.js'
import { holds } from './until.js'

/** Files of a stopped member are damaged; it starts, and is whole again without anybody's help. */

t.setTimeout(600_000)

const KEYS = 400

/** Null: the member refuses, or does not answer. */
const keysAt = async (node: ServerProcess): Promise<number | null> => {
  const client = new KvorumClient({ endpoints: node.plan.clientUrl, timeoutMs: 20_000 })
  try {
    const { entries } = await client.range({ all: true }, { serializable: true })
    return entries.filter(({ value }) => value.length === 300).length
  } catch {
    return null
  } finally {
    await client.close()
  }
}

t.test('a member whose files were damaged is whole again', async t => {
  const cluster = await Cluster.start(t)
  const client = new KvorumClient({ endpoints: cluster.endpoints, timeoutMs: 20_000 })
  t.teardown(() => client.close())
  const values = Array.from({ length: KEYS }, (_, i) => `${i}`.padEnd(300, 'abcdefgh'))
  await Promise.all(values.map((value, i) => client.put(`key ${i}`, value)))
  const node = cluster.others(await cluster.leader())[0]!
  await holds('it to have all keys', async () => (await keysAt(node)) === KEYS)
  // Many entries may have come to it as one record; where the last record is damaged, nobody knows what followed it.
  await client.put('behind', 'all of them')
  const others = cluster.others(node)
  const whole = async (from: number): Promise<void> => {
    await node.healthy()
    await holds('it to have all keys', async () => (await keysAt(node)) === KEYS)
    await node.logged(/All replicas are repaired/, from)
  }

  await node.stop('SIGTERM')
  const check = ['check', `--data-dir=${node.plan.dataDir}`]
  t.match(await kvorum(...check), { status: 0, stdout: /^No damage found/ })
  // All checksums are good after LevelDB has merged a damaged table. Only the mark tells.
  const mark = join(stateOf(node), 'DAMAGED')
  writeFileSync(mark, '')
  t.match(await kvorum(...check), {
    status: 1,
    stdout: /is damaged: the member found this while it was running/,
  })
  rmSync(mark)
  for (const file of stateFiles(node, /^MANIFEST/)) damage(file, 0, Infinity, 1)
  t.match(await kvorum(...check), { status: 1, stdout: /^The state store is damaged/ })
  let from = node.log.length
  node.start()
  await node.logged(/The state store is damaged\. A new one is built/, from)
  await whole(from)

  // What a start finds in LevelDB's own log it writes into a table.
  await node.stop('SIGTERM')
  node.start()
  await node.healthy()
  const tables = stateFiles(node, /\.ldb$/)
  t.ok(tables.length > 0, 'there are tables')
  // While it runs: a read finds it.
  from = node.log.length
  for (const file of tables) damage(file, 10_000, -10_000, 97)
  const read = keysAt(node)
  await node.logged(/this server is restarting/, from)
  t.ok([KEYS, null].includes(await read), 'a read of damaged files gets all keys, or an error')
  await whole(from)

  await node.stop('SIGTERM')
  const value = readFileSync(segmentOf(node)).indexOf('abcdefgh'.repeat(4), 30_000)
  damage(segmentOf(node), value, value + 1, 1)
  from = node.log.length
  node.start()
  await node.logged(/already applied, so nothing is lost/, from)
  await node.healthy()
  t.equal(await keysAt(node), KEYS)

  const asked = [`--endpoints=${node.plan.clientUrl}`, '--command-timeout=60s', '--dial-timeout=60s']
  t.match(await kvorum('check', ...asked), { status: 0, stdout: /intact and the same on n1, n2, n3/ })
  t.match(await kvorum('doctor', ...asked), { stdout: /found damaged data on its disk/ })
  t.match(await node.get('/metrics'), { body: /^kvorum_damage_last_timestamp_seconds [1-9]/m })

  // The newest entry is lost: it may have acknowledged others behind it.
  await client.put('newest', 'newest'.padEnd(300, '.'))
  await holds('it to have the newest key', async () => (await keysAt(node)) === KEYS + 1)
  await node.stop('SIGTERM')
  const newest = readFileSync(segmentOf(node)).lastIndexOf('newest....')
  damage(segmentOf(node), newest, newest + 1, 1)
  t.match(await kvorum(...check), { status: 1, stdout: /^The log file 0+1\.wal is damaged at byte \d+/ })
  from = node.log.length
  node.start()
  await node.logged(/neither votes nor answers.*kvorum member replace [0-9a-f]+ --endpoints=URL/, from)
  await node.logged(/answering clients/, from)
  t.equal((await node.get('/health')).status, 503)
  await client.put('later', 'value')
  // The one that is removed ends, and with it whatever is asked of it.
  const healthy = new KvorumClient({ endpoints: others.map(({ plan }) => plan.clientUrl), timeoutMs: 20_000 })
  t.teardown(() => healthy.close())
  node.expectEnd()
  const lost = (await healthy.members()).find(({ name }) => name === node.plan.name)!
  await healthy.removeMember(lost.id)
  await healthy.addMember(lost.peerUrls)
  await node.stop('SIGTERM')
  renameSync(node.plan.dataDir, join(cluster.directory, 'damaged'))
  const { server } = await cluster.newcomer(`${node.plan.name}-again`, node)
  server.start()
  await holds('the new one to have all keys', async () => (await keysAt(server)) === KEYS + 1)
  await cluster.healthy(others)
})
