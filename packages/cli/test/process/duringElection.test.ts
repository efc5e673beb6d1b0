import { join } from 'node:path'
import t from 'tap'
import { Follower } from '../interop/program.js'
import { Cluster } from './cluster.js'
import { kvorum, PROGRAM, succeeds, temporaryDirectory, type Ran } from './realEtcd.js'
import type { ServerProcess } from './serverProcess.js'
import { holds } from './until.js'

async function callsOf(node: ServerProcess, method: string): Promise<number> {
  const { body } = await node.get('/metrics')
  return Number(new RegExp(`^grpc_server_started_total{.*"${method}".*} (\\d+)`, 'm').exec(body)?.[1] ?? 0)
}

t.test('Commands that use a stream', async t => {
  const cluster = await Cluster.start(t)
  const node = cluster.nodes[0]!
  const endpoint = `--endpoints=${node.plan.clientUrl}`
  await succeeds(t, kvorum('put', 'k', 'v', endpoint), 'kvorum put')

  /** The member has no leader from before the command starts until its call of `method` has arrived. */
  async function duringElection(method: string, ...argv: string[]): Promise<Ran> {
    for (const other of cluster.others(node)) other.pause()
    await holds('the leader to be lost', async () => (await node.status())?.leader === '0')
    const ran = kvorum(...argv, endpoint)
    await holds(`a call of ${method}`, async () => (await callsOf(node, method)) > 0)
    for (const other of cluster.others(node)) other.resume()
    return ran
  }

  await t.test('wait for an election', async t => {
    t.has(await duringElection('Fetch', 'backup', join(temporaryDirectory(t), 'b')), {
      status: 0,
      stderr: '',
    })
    t.has(await duringElection('RangeStream', 'get', 'k', '--stream'), { status: 0, stdout: 'k\nv\n' })
  })

  await t.test('keep a lease alive when their member is killed', async t => {
    await cluster.healthy()
    const lease = (await succeeds(t, kvorum('lease', 'grant', '15', endpoint), 'grant')).split(' ')[1]!
    const argv = [PROGRAM, 'lease', 'keep-alive', lease, `--endpoints=${cluster.endpoints.join()}`]
    const keeping = new Follower(t, process.execPath, argv)
    await keeping.printed(/keepalived/)
    const calls = await Promise.all(cluster.nodes.map(each => callsOf(each, 'LeaseKeepAlive')))
    await cluster.nodes[calls.findIndex(count => count > 0)]!.stop('SIGKILL')
    keeping.text = ''
    await keeping.printed(/\n/)
    t.match(keeping.text, /^lease \w+ keepalived/)
  })
})
