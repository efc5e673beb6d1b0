import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Cluster, freePorts } from './cluster.js'
import { damage, segmentOf } from './damaging.js'
import { kvorum } from './realEtcd.js'
import { refused } from './refused.js'
import { ServerProcess } from './serverProcess.js'
import { holds, until } from './until.js'

t.setTimeout(300_000)

const AUTO_JOIN = '--auto-join'

/** A server with the flags of the founders, who do not name it. */
async function another(cluster: Cluster, name: string, more: readonly string[]): Promise<ServerProcess> {
  const [clientPort, peerPort] = await freePorts(2)
  const founders = cluster.nodes[0]!.plan.flags.filter(flag => flag.startsWith('--initial-cluster'))
  const clientUrl = `http://127.0.0.1:${clientPort}`
  const dataDir = join(cluster.directory, name)
  const logFile = join(cluster.directory, `${name}.log`)
  const flags = [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${clientUrl}`,
    `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
    ...founders,
    '--heartbeat-interval=50',
    '--election-timeout=500',
    ...more,
  ]
  return new ServerProcess({ name, clientUrl, secureUrl: null, dataDir, logFile, flags })
}

const membersOf = async (cluster: Cluster): Promise<string[]> => {
  const { stdout } = await kvorum('member', 'list', `--endpoints=${cluster.endpoints[0]}`)
  return stdout.trim().split('\n')
}

t.test('two servers at once join a running cluster by themselves', async t => {
  const cluster = await Cluster.start(t, { flags: [AUTO_JOIN] })
  await kvorum('put', 'kept', 'here', `--endpoints=${cluster.endpoints[0]}`)
  const added = [await another(cluster, 'n4', [AUTO_JOIN]), await another(cluster, 'n5', [AUTO_JOIN])]
  t.teardown(() => Promise.all(added.map(node => node.stop('SIGKILL'))))
  for (const node of added) node.start()
  await cluster.healthy(added)
  await until('five members that have started', async () =>
    (await membersOf(cluster)).filter(line => line.includes(', started, ')).length === 5 ? true : null,
  )
  const [first] = added as [ServerProcess]
  await first.stop('SIGTERM')
  first.start()
  await first.healthy()
  for (const { plan } of added)
    t.match(await kvorum('get', 'kept', `--endpoints=${plan.clientUrl}`), { stdout: 'kept\nhere\n' })
  t.equal((await membersOf(cluster)).length, 5, 'nobody is there twice')
})

t.test('a founder that lost its data starts with its old flags once it was replaced', async t => {
  const cluster = await Cluster.start(t, { flags: [AUTO_JOIN] })
  const lost = cluster.nodes[1]!
  const [first] = cluster.endpoints
  await kvorum('put', 'kept', 'here', `--endpoints=${first}`)
  await lost.stop('SIGKILL')
  rmSync(lost.plan.dataDir, { recursive: true })
  await refused(t, lost, /already has a member with these peer URLs.*kvorum member replace/)
  t.match(await kvorum('member', 'replace', 'n2', `--endpoints=${first}`), { status: 0 })
  lost.start()
  await lost.healthy()
  t.match(await kvorum('get', 'kept', `--endpoints=${lost.plan.clientUrl}`), { stdout: 'kept\nhere\n' })
  t.equal((await membersOf(cluster)).length, 3)
})

t.test('members without the flag let nobody add itself', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const uninvited = await another(cluster, 'n2', [AUTO_JOIN])
  await refused(t, uninvited, /Add the member first: `kvorum member add.* peer URLs are http:/)
  t.equal((await membersOf(cluster)).length, 1)
})

t.test('with --auto-replace a server that stays refused gives up', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  await refused(t, await another(cluster, 'n2', ['--auto-replace']), /Add the member first/)
})

t.test('with --auto-replace nobody has to replace a member', async t => {
  const cluster = await Cluster.start(t, { flags: ['--auto-replace'] })
  const node = cluster.nodes[1]!
  const hasKey = (): Promise<true> =>
    holds(
      'the key',
      async () => (await kvorum('get', 'kept', `--endpoints=${node.plan.clientUrl}`)).stdout !== '',
    )
  const ids = new Set([(await node.status())!.member])
  const startsAsAnother = async (): Promise<void> => {
    node.start()
    await node.healthy()
    await hasKey()
    ids.add((await node.status())!.member)
    t.equal((await membersOf(cluster)).length, 3)
  }
  await kvorum('put', 'kept', 'the newest entry', `--endpoints=${cluster.endpoints[0]}`)
  await hasKey()
  await node.stop('SIGTERM')
  // From there on nothing tells whose records they were.
  const at = readFileSync(segmentOf(node)).lastIndexOf('the newest entry')
  damage(segmentOf(node), at - 200, at + 1, 1)
  await startsAsAnother()
  t.match(readdirSync(node.plan.dataDir).join(), /replaced-/, 'its damaged log is kept')
  await node.stop('SIGKILL')
  rmSync(node.plan.dataDir, { recursive: true })
  await startsAsAnother()
  t.equal(ids.size, 3, 'each time it is a new member')
})
