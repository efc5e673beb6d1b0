import { readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { holds, until } from '../process/until.js'
import { ready, startMembers, type Member } from './machines.js'
import { deployed, Program, requirePrograms } from './program.js'
import { report, Traffic } from './traffic.js'

requirePrograms('keepalived', 'curl')
t.setTimeout(900_000)

const ADDRESS = '10.0.0.10'
const URL = `http://${ADDRESS}:2379`
/** Those that keepalived.conf names. */
const PRIORITIES = [150, 100, 50] as const
const MOVES_WITHIN_MS = 3_000
/** A check that gets no answer takes a second, and has to fail twice. */
const MOVES_FROM_STUCK_WITHIN_MS = 5_000

/** On the machine of each member, with the file as it is but for the priority. */
function startKeepalived(t: Test, { machine }: Member, priority: number, directory: string): Program {
  const config = join(directory, `${machine.name}.keepalived.conf`)
  const text = readFileSync(deployed('keepalived/keepalived.conf'), 'utf8')
  writeFileSync(config, text.replace(/priority \d+/, `priority ${priority}`))
  const pidFiles = ['pid', 'vrrp_pid', 'checkers_pid', 'bfd_pid'].map(
    name => `--${name}=${join(directory, `${machine.name}.${name}`)}`,
  )
  const argv = ['keepalived', '--dont-fork', '--log-console', '--log-detail', `--use-file=${config}`]
  return Program.start(t, [...argv, ...pidFiles], machine.within)
}

const hasAddress = ({ machine }: Member): boolean =>
  machine.run('ip', 'address', 'show', 'dev', 'eth0').includes(`${ADDRESS}/`)

const holderOf = (members: readonly Member[]): Promise<Member> =>
  until(`a member that has ${ADDRESS}`, () => members.find(hasAddress) ?? null)

/** Whether somebody at the address answers a new connection. */
const answers = (): Promise<boolean> =>
  new Promise(resolve => {
    const call = get(`${URL}/version`, { agent: false, timeout: 100 }, answer => {
      answer.resume()
      answer.on('end', () => resolve(true))
    })
    call.on('timeout', () => call.destroy())
    call.on('error', () => resolve(false))
  })

/** Milliseconds from when the member that has the address is lost until another one answers there. */
async function move(members: readonly Member[], lose: (holder: Member) => unknown) {
  const holder = await holderOf(members)
  const others = members.filter(member => member !== holder)
  const lostAt = performance.now()
  const losing = lose(holder)
  await holds('another member to answer', async () => others.some(hasAddress) && (await answers()))
  const tookMs = Math.round(performance.now() - lostAt)
  await losing
  return { holder, tookMs }
}

t.test('an address moves between members that Keepalived watches', async t => {
  const { members, directory } = await startMembers(t)
  const keepalived = new Map<Member, Program>()
  const start = (member: Member): unknown =>
    keepalived.set(member, startKeepalived(t, member, PRIORITIES[members.indexOf(member)]!, directory))
  members.forEach(start)
  await holds('the address to answer', answers)
  const traffic = await Traffic.start(t, URL)
  await traffic.progress(200)
  t.strictSame(traffic.failures, [], 'nothing fails before')

  const lost = {
    'the member killed': {
      lose: ({ server }: Member) => server.stop('SIGKILL'),
      mend: ({ server }: Member) => server.start(),
    },
    'the machine gone': {
      lose: ({ machine }: Member) => machine.plug('down'),
      mend: ({ machine }: Member) => machine.plug('up'),
    },
    'the member stuck': {
      lose: ({ server }: Member) => server.pause(),
      mend: ({ server }: Member) => server.resume(),
    },
    'Keepalived stopped': {
      lose: (member: Member) => keepalived.get(member)!.stop(),
      mend: start,
    },
  }
  for (const [what, { lose, mend }] of Object.entries(lost)) {
    const { holder, tookMs } = await move(members, lose)
    t.comment(`${what}: another one has the address after ${tookMs} ms`)
    t.ok(tookMs < (what === 'the member stuck' ? MOVES_FROM_STUCK_WITHIN_MS : MOVES_WITHIN_MS))
    await traffic.progress(200)
    report(t, what, traffic.failures.splice(0))
    mend(holder)
    await ready(holder.server)
  }

  await traffic.stop()
  t.strictSame(traffic.lost, [], 'everybody reads what he has written')
  t.strictSame(await traffic.missing(), { keys: [], events: [] }, 'nothing that was acknowledged is lost')
})
