import t from 'tap'
import type { ClusterEvents, ClusterReport } from '@kvorum/model'
import { Cluster } from './cluster.js'
import { kvorum } from './program.js'
import type { ServerProcess } from './serverProcess.js'
import { holds, until } from './until.js'

t.setTimeout(120_000)

t.test('the first question of a doctor finds a process that keeps stalling', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const node = cluster.nodes[0]!
  const stalls = setInterval(() => {
    node.pause()
    setTimeout(() => node.resume(), 200)
  }, 500)
  const found = await kvorum(['doctor'], { env: { KVORUM_ENDPOINTS: cluster.endpoints[0]! } })
  clearInterval(stalls)
  t.match(found, { status: 1, stdout: /Its event loop is delayed by up to \d+ ms/ })
})

t.test('every member tells what all of them say of themselves, and who is gone', async t => {
  const cluster = await Cluster.start(t)
  const leader = await cluster.leader()
  const [asked, gone] = cluster.others(leader) as [ServerProcess, ServerProcess]
  const address = cluster.endpoints[cluster.nodes.indexOf(asked)]!
  const env = { KVORUM_ENDPOINTS: address }
  const look = async <Value>(path: string): Promise<Value> =>
    (await fetch(`${address}${path}`)).json() as Promise<Value>

  // Just after the start, one leader hands over to the other, and for that moment no member is ready.
  const whole = await until('all members are ready', async () => {
    const found = await look<ClusterReport>('/cluster')
    return found.members.some(({ report }) => report?.isReady === false) ? null : found
  })
  t.equal(whole.members.length, 3)
  for (const { name, report, silence } of whole.members)
    t.match({ report, silence }, { silence: '', report: { isReady: true, slowness: null } }, name)
  t.match(whole.shards, [{ id: 1, from: '', to: null, operation: 'none' }])

  await gone.stop('SIGKILL')
  await holds('the killed member is shown as silent', async () => {
    const { members, findings } = await look<ClusterReport>('/cluster')
    const silent = members.filter(({ report }) => report === null).map(({ name }) => name)
    return silent.join() === gone.plan.name && findings.some(({ code }) => code === 'memberSilent')
  })
  const found = await kvorum(['doctor'], { env })
  t.match(found, { status: 1, stdout: new RegExp(`${gone.plan.name}: It does not answer`) })
  const told = await kvorum(['events'], { env })
  t.match(told, { status: 0, stdout: /This node became leader group=0/ })
  t.match(told.stderr, `No response from ${gone.plan.name}`)

  gone.start()
  const back = await until('the member is back', async () => {
    const { events, silent } = await look<ClusterEvents>('/cluster/events?limit=500')
    const starts = events.filter(
      ({ memberName, text }) => memberName === gone.plan.name && text === 'This member has started',
    )
    return silent.length === 0 && starts.length === 2 ? starts : null
  })
  t.ok(back[0]!.number < back[1]!.number, 'what happened before the kill is still known')
  await holds('the doctor has nothing to say', async () => (await kvorum(['doctor'], { env })).status === 0)
})
