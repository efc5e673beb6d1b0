import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import t, { type Test } from 'tap'
import { connect } from '@kvorum/client'
import { certificates } from '../process/certificates.js'
import { holds } from '../process/until.js'
import { HERE, leaderOf, ready, startMembers, type Member } from './machines.js'
import { deployed, Program, requirePrograms } from './program.js'
import { report, Traffic } from './traffic.js'

requirePrograms('haproxy', 'nginx', 'curl')
t.setTimeout(900_000)

const PORT = 2379
const URL = `http://${HERE}:${PORT}`

const BALANCERS = {
  HAProxy: ['haproxy', '-W', '-db', '-f', deployed('haproxy/haproxy.cfg')],
  nginx: ['nginx', '-c', deployed('nginx/nginx.conf'), '-g', 'daemon off;'],
}

async function startBalancer(t: Test, argv: readonly string[]): Promise<Program> {
  const program = Program.start(t, argv)
  await holds(`${argv[0]} to take connections`, async () => {
    const socket = createConnection(PORT, HERE)
    return once(socket, 'connect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  })
  return program
}

/** Without the requests that HAProxy has merely sent to another member, which are most of its log. */
const troublesIn = (log: string): string[] => log.split('\n').filter(line => !line.includes(' ---- '))

/** It takes connections and answers nothing, health checks either. */
async function stuckMember(
  t: Test,
  balancer: Program,
  [one, other]: readonly Member[],
  traffic: Traffic,
): Promise<void> {
  const leads = (await one!.server.get('/readyz/leader')).status === 200
  const { server } = leads ? other! : one!
  const { name } = server.plan
  const from = balancer.log.length
  server.pause()
  await balancer.logged(new RegExp(`members/${name} is DOWN, reason: Layer7 timeout`), from)
  t.pass('its check is given up, and logged')
  await traffic.progress(300)
  const most = report(t, 'a follower stuck', traffic.failures.splice(0))
  t.ok(most <= 1, 'only what was under way there has failed')
  server.resume()
  await balancer.logged(new RegExp(`members/${name} is UP`), from)
}

for (const [name, argv] of Object.entries(BALANCERS))
  t.test(`${name} in front of three members, of which one is killed and one is stopped`, async t => {
    const { members } = await startMembers(t)
    const balancer = await startBalancer(t, argv)
    const traffic = await Traffic.start(t, URL)
    await traffic.progress(300)
    t.strictSame(traffic.failures, [], 'nothing fails before')

    const first = await leaderOf(members)
    await first.server.stop('SIGKILL')
    await traffic.progress(500)
    // One under way at the killed member, and a write that another member had sent on to it.
    const most = report(t, 'the leader killed', traffic.failures.splice(0))
    t.ok(most <= 2, 'only requests that were under way have failed')
    first.server.start()
    await ready(first.server)

    // HAProxy may not have noticed yet that the first one is back.
    const others = members.filter(member => member !== first)
    if (name === 'HAProxy') await stuckMember(t, balancer, others, traffic)

    const from = balancer.log.length
    for (const { server } of members) {
      t.equal(await server.stop('SIGTERM'), 0)
      await traffic.progress(100)
      server.start()
      await ready(server)
    }
    const stopped = traffic.failures.splice(0)
    report(t, 'each member stopped and started', stopped)
    t.strictSame(stopped, [], 'nobody notices', { balancer: troublesIn(balancer.log.slice(from)) })

    await traffic.stop()
    t.strictSame(traffic.lost, [], 'everybody reads what he has written')
    t.strictSame(await traffic.missing(), { keys: [], events: [] }, 'nothing that was acknowledged is lost')
    t.comment(`${traffic.written('client')} writes by the client, ${traffic.written('http')} by plain HTTP`)
  })

const WITH_TLS = { ...BALANCERS, HAProxy: ['haproxy', '-W', '-db', '-f', deployed('haproxy/tls.cfg')] }

for (const [name, argv] of Object.entries(WITH_TLS))
  t.test(`${name} passes on TLS`, async t => {
    const { path } = await certificates(t, { server: ['10.0.0.1', '10.0.0.2', '10.0.0.3', HERE] })
    const { members } = await startMembers(t, [
      `--cert-file=${path('server.pem')}`,
      `--key-file=${path('server.key')}`,
    ])
    await startBalancer(t, argv)
    const url = `https://${HERE}:${PORT}`
    const db = await connect({ endpoints: url, tls: { ca: readFileSync(path('ca.pem')) } })
    t.teardown(() => db.close())
    for (const { server } of members) {
      const value = `${server.plan.name} was killed`
      await server.stop('SIGKILL')
      await db.put('tls', value)
      const argv = ['--silent', '--show-error', '--fail', '--cacert', path('ca.pem'), `${url}/kv/tls`]
      t.equal(execFileSync('curl', argv, { encoding: 'utf8' }), value)
      server.start()
      await ready(server)
    }
  })
