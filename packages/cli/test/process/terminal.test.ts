import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { cleanEnvironment, KVORUM, kvorum } from './program.js'
import { atTerminal, skipWithoutTerminal, type Terminal } from './terminal.js'

t.setTimeout(300_000)

const skip = skipWithoutTerminal
const PROGRAM = [process.execPath, KVORUM]
const [CTRL_C, CTRL_D] = ['\x03', '\x04']

t.test('the shell: editing, names, history, and what ends a command but not the shell', { skip }, async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const home = t.testdir()
  const env = { HOME: home, KVORUM_ENDPOINTS: cluster.endpoints.join(), KVORUM_COMPLETION_TIMEOUT: '30s' }
  const terminal = atTerminal(t, [...PROGRAM, 'shell'], env)
  const line = async (keys: string | Uint8Array, answer: string): Promise<void> => {
    terminal.type(keys)
    await terminal.shows(answer)
    await terminal.shows('kvorum> ')
  }
  await terminal.shows('kvorum> ')
  await line("put 'a b' $'1\\n2'\r", 'OK')
  terminal.type('get a\t')
  await terminal.shows('a\\ b')
  await line('\r', '1\r\n2')
  await line('nonsense\r', 'unknown command "nonsense"')

  terminal.type('watch k\r')
  await terminal.shows('watch k')
  await kvorumPuts(terminal, env)
  await line(CTRL_C, '^C')
  await line('put typed\rone\rtwo\r\x04', 'OK')
  await line('get typed\r', 'one\r\ntwo')
  await line('user add joe:secret\r', 'User joe created')
  await line("put 'open\rend' v\r", 'OK')
  await line(Buffer.from('put latin K\xf6ln\r', 'latin1'), 'Error: the input is not UTF-8')
  await line(Buffer.from('put latin\rK\xf6ln\rput latin x\r\x04', 'latin1'), 'Error: the input is not UTF-8')
  terminal.type(Buffer.from('txn --user=J\xf6rg\r\rput latin x\r\r', 'latin1'))
  await terminal.shows('The next lines are ignored')
  await terminal.shows('ignored> ')
  await line(CTRL_C, 'kvorum> ')
  await line('get latin --count-only -w fields\r', '"Count" : 0')

  terminal.type(CTRL_D)
  t.equal(await terminal.ended, 0)
  const history = join(home, '.kvorum_history')
  t.equal(statSync(history).mode & 0o777, 0o600)
  const kept = readFileSync(history, 'utf8')
  t.notMatch(kept, 'secret')
  t.match(kept, "get a\\ b \nnonsense\nwatch k\nput typed\nget typed\nput $'open\\x0aend' v\n")
})

/** Until the watch has shown a change; it may have begun only now. */
async function kvorumPuts(terminal: Terminal, env: NodeJS.ProcessEnv): Promise<void> {
  const seen = terminal.shows('PUT\r\nk\r\nseen')
  let isSeen = false
  void seen.then(() => (isSeen = true))
  while (!isSeen) await kvorum(['put', 'k', 'seen'], { env })
  await seen
}

t.test('a script: goes on after a failure, and its status tells of it', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const env = { KVORUM_ENDPOINTS: cluster.endpoints.join() }
  const input = 'put a 1\nget\n# a comment\ntxn\n\nput b 2\n\n\nget b\n'
  t.strictSame(await kvorum(['shell'], { input, env }), {
    status: 128,
    stdout: 'OK\nSUCCESS\n\nOK\nb\n2\n',
    stderr:
      'Error: kvorum get: an argument is missing; usage: kvorum get <key> [range-end] [flags].\nThat was line 2.\n',
  })
  t.match(await kvorum(['shell', '--stop-on-error'], { input, env }), { status: 128, stdout: 'OK\n' })
  t.match(await kvorum(['shell'], { input: 'get b', env }), { status: 0, stdout: 'b\n2\n', stderr: '' })
})

t.test('a script that a closed pipe cuts short has failed', async t => {
  const child = spawn(process.execPath, [KVORUM, 'shell'], { env: cleanEnvironment() })
  await once(child.stdout.destroy(), 'close')
  child.stdin.write('help\n')
  const [said] = await Promise.all([text(child.stderr), once(child, 'exit')])
  t.equal(child.exitCode, 1)
  t.match(said, /standard output was closed/)
})

t.test('the live table leaves the terminal as it was', { skip }, async t => {
  const cluster = await Cluster.start(t)
  const env = { KVORUM_ENDPOINTS: cluster.endpoints[0]!, NO_COLOR: '1' }
  const terminal = atTerminal(t, [...PROGRAM, 'status', '--watch', '--interval=100ms'], env)
  await terminal.shows(/ n1 .* n2 .* n3 /s)
  await terminal.shows('1 shard: 1 steady')
  const leader = await cluster.leader()
  const [other] = cluster.others(leader).filter(({ plan }) => plan.name !== 'n1')
  await other!.stop('SIGKILL')
  const told = await terminal.shows(new RegExp(`! ${other!.plan.name} +silent +\\S+: connection refused`))
  // eslint-disable-next-line no-control-regex -- colours
  t.notMatch(told, /\x1b\[3\dm/)
  terminal.type(CTRL_C)
  t.equal(await terminal.ended, 0)
  t.ok(terminal.all().endsWith('\x1b[?7h\x1b[?25h\x1b[?1049l'))
})

const shellSkip = (shell: string): string | false =>
  skip !== false || process.env['CI'] === 'true' || spawnSync(shell, ['-c', 'exit']).status === 0
    ? skip
    : `${shell} is not installed`

/** A folder with the command in it, for PATH. */
function withCommand(t: Test): string {
  const folder = join(t.testdir(), 'bin')
  mkdirSync(folder)
  const program = join(folder, 'kvorum')
  writeFileSync(program, `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`)
  chmodSync(program, 0o755)
  return folder
}

t.test('bash, zsh and fish complete commands, flags and keys', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const bin = withCommand(t)
  const env = {
    PATH: `${bin}:${process.env['PATH']}`,
    KVORUM_ENDPOINTS: cluster.endpoints.join(),
    HOME: bin,
    KVORUM_COMPLETION_TIMEOUT: '30s',
  }
  await kvorum(['shell'], {
    input:
      'put "with more" "first value"\nput x:y "second value"\nput to/ann@home third\nput "my a=b" fourth\nuser add alice:a',
    env,
  })

  const types = async (t: Test, argv: readonly string[], load: string): Promise<void> => {
    const terminal = atTerminal(t, argv, env)
    await terminal.shows(/[$#%>] /)
    terminal.type(`${load} && echo loa''ded\r`)
    await terminal.shows('loaded')
    // What was completed is run: shells draw it in ways of their own.
    const cases = [
      ['kvorum lease gr\t', 'usage: kvorum lease grant'],
      ['kvorum --dial-timeout 20s get wi --pre\t', 'first value'],
      ["kvorum get 'with m\t", 'first value'],
      ['kvorum get with\\ \t', 'first value'],
      ['kvorum get x:\t', 'second value'],
      ['kvorum get to/ann@h\t', 'third'],
      ['kvorum get my\\ a=\t', 'fourth'],
      ['kvorum user get al\t', 'User: alice'],
    ] as const
    for (const [keys, answer] of cases) {
      terminal.type(`${keys}\r`)
      t.ok(await terminal.shows(answer), keys)
    }
  }
  await t.test('bash', { skip: shellSkip('bash') }, t =>
    types(t, ['bash', '--norc', '-i'], 'source <(kvorum completion bash)'),
  )
  await t.test('zsh', { skip: shellSkip('zsh') }, t =>
    types(t, ['zsh', '-f', '-i'], 'autoload -U compinit && compinit -u && source <(kvorum completion zsh)'),
  )
  await t.test('fish', { skip: shellSkip('fish') }, async t => {
    const asked = ['kvorum lease gr', 'kvorum get "with m', 'kvorum get x:', 'kvorum user get al']
    const script = `kvorum completion fish | source; ${asked.map(line => `complete -C '${line}'`).join('; ')}`
    const { stdout } = spawnSync('fish', ['-c', script], { env, encoding: 'utf8' })
    t.equal(stdout, 'grant\tCreates a lease and prints its id.\nwith more\nx:y\nalice\n')
  })
})
