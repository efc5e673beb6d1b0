import { Resolver } from 'node:dns/promises'
import type { LookupFunction } from 'node:net'
import t from 'tap'
import { holds } from '../process/until.js'
import { HERE, leaderOf, startMembers } from './machines.js'
import { deployed, Program, requirePrograms } from './program.js'
import { report, Traffic } from './traffic.js'

requirePrograms('dnsmasq')
t.setTimeout(900_000)

const NAME = 'kvorum'

const resolver = new Resolver({ timeout: 5_000, tries: 1 })
resolver.setServers([HERE])

const addresses = (): Promise<string[]> => resolver.resolve4(NAME).catch(() => [])

const lookup: LookupFunction = (name, _, found) =>
  void resolver.resolve4(name).then(
    all =>
      found(
        null,
        all.map(address => ({ address, family: 4 })),
      ),
    (error: Error) => found(error, []),
  )

/** With addresses for the names: the resolver of this system does not know the test's dnsmasq. */
async function resolveSrv(service: string): ReturnType<Resolver['resolveSrv']> {
  const records = await resolver.resolveSrv(service)
  return Promise.all(
    records.map(async record => ({ ...record, name: (await resolver.resolve4(record.name))[0]! })),
  )
}

t.test('programs that know only a name in DNS, while the leader is killed', async t => {
  const { members } = await startMembers(t, [], ['--dns-listen=0.0.0.0:8600'])
  Program.start(t, [
    'dnsmasq',
    '--no-daemon',
    '--no-resolv',
    '--no-hosts',
    `--conf-file=${deployed('dnsmasq/kvorum.conf')}`,
  ])
  await holds('all members in DNS', async () => (await addresses()).length === 3)
  const traffic = await Traffic.start(t, `http://${NAME}:2379`, {
    lookup,
    discovery: { srv: NAME, resolveSrv },
  })
  await traffic.progress(200)
  t.strictSame(traffic.failures, [], 'nothing fails before')

  const { server, machine } = await leaderOf(members)
  const killedAt = performance.now()
  await server.stop('SIGKILL')
  await holds('two members in DNS', async () => (await addresses()).length === 2)
  t.comment(`the leader killed: it is out of DNS after ${Math.round(performance.now() - killedAt)} ms`)
  t.notOk((await addresses()).includes(machine.address))
  await traffic.progress(300)
  t.ok(report(t, 'the leader killed', traffic.failures) <= 2, 'only what was under way has failed')
  server.start()
  await holds('it to be in DNS again', async () => (await addresses()).includes(machine.address))

  await traffic.stop()
  t.strictSame(traffic.lost, [], 'every program reads what it has written')
  t.strictSame(await traffic.missing(), { keys: [], events: [] }, 'nothing that was acknowledged is lost')
})
