import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import t from 'tap'
import { Cluster } from './cluster.js'
import { cleanEnvironment, KVORUM, kvorum } from './program.js'
import { atTerminal, skipWithoutTerminal } from './terminal.js'

t.setTimeout(120_000)

/** Prints its process id and then each signal, and ends with SIGUSR2. */
const JOB = `
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => console.log(signal))
process.on('SIGUSR2', () => process.exit(7))
setInterval(() => undefined, 60_000)
console.log(String(process.pid))
`

t.test('lock passes signals on to its command, and holds the lock until that ends', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const env = { KVORUM_ENDPOINTS: cluster.endpoints.join() }
  const holders = async (): Promise<string> =>
    (await kvorum(['get', 'job/', '--prefix', '--count-only'], { env })).stdout
  const argv = [KVORUM, 'lock', 'job', '--ttl=600', '--', process.execPath, '--eval', JOB]
  const lock = spawn(process.execPath, argv, {
    env: cleanEnvironment(env),
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  const ended = once(lock, 'exit')
  const lines = createInterface({ input: lock.stdout })[Symbol.asyncIterator]()
  const nextLine = (): Promise<unknown> => Promise.race([lines.next().then(({ value }) => value), ended])
  const job = Number(await nextLine())

  try {
    for (const signal of ['SIGTERM', 'SIGTERM', 'SIGHUP', 'SIGHUP'] as const) {
      lock.kill('SIGINT')
      lock.kill(signal)
      t.equal(await nextLine(), signal, 'and not SIGINT, which a terminal sends to the command itself')
      t.equal(await holders(), '1\n')
    }
  } finally {
    process.kill(job, 'SIGUSR2')
  }
  t.strictSame(await ended, [7, null])
  t.equal(await holders(), '0\n')
})

t.test('a signal that ends lock also ends the shell around it', { skip: skipWithoutTerminal }, async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const env = { KVORUM_ENDPOINTS: cluster.endpoints.join() }
  const shell = [
    'sh',
    '-c',
    'echo "pid $$"; exec "$@"',
    'sh',
    process.execPath,
    KVORUM,
    'shell',
    '--history=',
  ]
  const job = `-- sh -c 'trap "exit 0" TERM HUP; echo runs $$; while :; do sleep 0.1; done'`
  const cases = [
    ['SIGTERM', `lock a --ttl=600 ${job}`, /runs \d/],
    ['SIGHUP', `lock b --ttl=600 ${job}`, /runs \d/],
    ['SIGTERM', 'lock c --ttl=600', /c\/\w+/],
  ] as const
  for (const [signal, line, held] of cases) {
    const terminal = atTerminal(t, shell, env)
    const [, pid] = /pid (\d+)/.exec(await terminal.shows('kvorum> '))!
    terminal.type(`${line}\r`)
    await terminal.shows(held)
    process.kill(Number(pid), signal)
    // A shell that goes on would end with status 0.
    terminal.type('exit\r')
    t.equal(await terminal.ended, 130, `${signal} during ${line}`)
    const { stdout } = await kvorum(['get', '', '--prefix', '--count-only'], { env })
    t.equal(stdout, '0\n', 'the lock is released')
  }
})
