import { execFileSync, spawn } from 'node:child_process'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import t from 'tap'
import { toByteText } from '#src/byteText.js'
import { run } from '#src/run.js'
import { hasSecret, openHistory } from '#src/shell/history.js'
import { createPrompt, type Prompt, type Typed } from '#src/shell/prompt.js'
import { quoteWord, splitLine } from '#src/shell/words.js'
import { pair, record } from './fakes.js'

const wordsOf = (line: string): readonly string[] | string => {
  const split = splitLine(line)
  return split.kind === 'words' ? split.words.map(({ text }) => text) : split.kind
}

t.test('words as a POSIX shell has them', async t => {
  const cases: readonly (readonly [string, readonly string[] | string])[] = [
    ['', []],
    ['  put\ta  b ', ['put', 'a', 'b']],
    [`put '' ""`, ['put', '', '']],
    [`'a'"b"\\ c`, ['ab c']],
    [`"\\$x \\" \\\\ \\n"`, ['$x " \\ \\n']],
    [`$'a\\n\\x41\\'' $HOME *`, ["a\nA'", '$HOME', '*']],
    ['a # b', ['a']],
    ['a#b "#"', ['a#b', '#']],
    ['a \\\n b', ['a', 'b']],
    [`'a\nb'`, ['a\nb']],
    [`'a`, 'open'],
    ['"a\\"', 'open'],
    ['a\\', 'open'],
    ['get a | head', 'refused'],
    ['import < file', 'refused'],
    [`$'\\q'`, 'refused'],
  ]
  for (const [line, words] of cases) t.strictSame(wordsOf(line), words, JSON.stringify(line))
})

t.test('any text can be quoted, and comes back', async t => {
  for (const text of ['', 'a', 'a b', "it's", '"', '\\', 'a\nb', "\x00'\\\x7f", '$x;|', 'ä', '#', '--x=y'])
    t.strictSame(wordsOf(quoteWord(text)), [text], JSON.stringify(text))
})

t.test('the history keeps the bytes of a command that took several lines', async t => {
  const path = join(t.testdir(), 'history')
  const line = "put $'\\xff😀' 'a\nb'"
  openHistory(path, () => undefined).add(line, wordsOf(line) as readonly string[])
  t.strictSame(wordsOf(openHistory(path, () => undefined).lines[0]!), wordsOf(line))
})

t.test('the history is for its owner, and has no passwords', async t => {
  const path = join(t.testdir(), 'history')
  writeFileSync(path, 'first\nsecond\n', { mode: 0o644 })
  const said: string[] = []
  const history = openHistory(path, line => said.push(line))
  t.strictSame(history.lines, ['second', 'first'])
  const add = (line: string): void => history.add(line, wordsOf(line) as readonly string[])
  for (const line of ['get a', 'get a', ' get b', 'user add joe:x', 'get c --password x', "put 'a\nb' c"])
    add(line)
  t.equal(readFileSync(path, 'utf8'), "first\nsecond\nget a\nput $'a\\x0ab' c\n")
  t.equal(statSync(path).mode & 0o777, 0o600)
  t.strictSame(history.lines.slice(0, 2), ["put $'a\\x0ab' c", 'get a'])

  const nowhere = openHistory(join(path, 'x'), line => said.push(line))
  nowhere.add('get a', ['get', 'a'])
  nowhere.add('get b', ['get', 'b'])
  t.strictSame([nowhere.lines, said.length], [['get b', 'get a'], 1])
  for (const secret of ['get a --user=joe:x', 'get a --user joe:x', 'x --auth-jwt-token t', 'user add j:x'])
    t.ok(hasSecret(secret.split(' ')), secret)
  t.notOk(hasSecret(['get', 'a:b', '--user', 'joe']))
})

t.test('the flags of the shell hold for every command that does not say otherwise', async t => {
  const answers = { 'etcdserverpb.KV/Range': { kvs: [pair('k', 'v')], count: '1' } }
  const recorder = record({
    answers,
    input: 'get k\nget k -w simple\nkvorum get k --endpoints b:1\nexit\nget k',
  })
  const argv = ['shell', '--endpoints=a:1', '-w', 'json', '--command-timeout=3s', '--user=joe:x']
  t.equal(await run(recorder.io, argv), 0)
  t.match(recorder.out(), /^\{.*\}\nk\nv\n\{.*\}\n$/)
  t.match(recorder.connects, [
    { endpoints: ['a:1'], requestTimeoutMs: 3000, auth: { username: 'joe' } },
    { endpoints: ['b:1'], requestTimeoutMs: 3000 },
  ])
  t.equal(recorder.connects.length, 2, 'a connection is used again')
  t.equal(recorder.closed(), 2)
})

t.test('a word can be as large as a value', async t => {
  const value = 'x'.repeat(12 << 20)
  for (const word of [value, `"${value}"`, `$'${value}'`]) {
    const split = splitLine(`put k ${word}`)
    t.ok(split.kind === 'words' && split.words[2]?.text === value)
  }
})

t.test('a script can choose its exit status', async t => {
  const statusOf = (input: string): Promise<number> => run(record({ input }).io, ['shell'])
  t.equal(await statusOf('exit 3\nget k'), 3)
  t.equal(await statusOf('nonsense\nexit 0'), 0)
  t.not(await statusOf('nonsense\nexit'), 0)
})

t.test('a password is asked for once, and is of its user alone', async t => {
  const input = 'get k\nget k --user ann\n'
  const recorder = record({ input, secrets: ['first', 'second'], env: { KVORUM_PASSWORD: '' } })
  t.equal(await run(recorder.io, ['shell', '--user', 'root']), 0)
  t.match(recorder.connects, [
    { auth: { username: 'root', password: 'first' } },
    { auth: { username: 'ann', password: 'second' } },
  ])
  const known = record({ input: 'get k', env: { ETCDCTL_USER: 'root', ETCDCTL_PASSWORD: 'x:y' } })
  t.equal(await run(known.io, ['shell']), 0)
  t.match(known.connects, [{ auth: { username: 'root', password: 'x:y' } }])
})

t.test('the input of a command that failed is not run as commands', async t => {
  const branches = '\n\nput k then\n\ndel k\n\n'
  for (const [input, status] of [
    [`txn\nmod("k") >> "0"${branches}`, 3],
    [`kvorum -w table txn\nmod("k") > "0"${branches}`, 4],
    ['import\nbroken\ndel k', 3],
  ] as const) {
    const recorder = record({ input })
    t.equal(await run(recorder.io, ['shell']), status)
    t.strictSame(recorder.calls, [], input)
    t.match(recorder.err(), /The script stops here/)
  }
  const answers = { 'etcdserverpb.KV/Txn': new Error('denied') }
  const denied = record({ input: `txn${branches}get k`, answers })
  t.equal(await run(denied.io, ['shell']), 1)
  t.match(
    denied.calls,
    [{ name: /Txn/ }, { name: /Range/ }],
    'it goes on after a txn that was read to its end',
  )
})

t.test('a signal stops the script, also during or after a command that handles it', async t => {
  const input = 'lock l true\ndel k'
  const stopped = record({ input })
  t.equal(await run(stopped.io, ['shell']), 130)
  t.strictSame(
    stopped.calls.map(({ name }) => name),
    ['lock', 'release'],
  )

  let isHandled = false
  const interruption = (until?: AbortSignal): AbortSignal => {
    isHandled = true
    until?.addEventListener('abort', () => (isHandled = false))
    return new AbortController().signal
  }
  t.equal(await run({ ...record({ input }).io, interruption }, ['shell']), 0)
  t.notOk(isHandled, 'later signals are not swallowed')
})

t.test('only ASCII white space separates words', async t => {
  t.strictSame(wordsOf('put k\u3000 \u00a0v\r'), ['put', 'k\u3000', '\u00a0v'])
  t.equal(await run(record({ input: '\ufeffput k v' }).io, ['shell']), 0, 'a script may begin with a BOM')
})

t.test('a flag of the shell overrides the environment, also with its default value', async t => {
  const env = { KVORUM_USER: 'root:x', ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'true' }
  const { io, connects } = record({ input: 'get k', env })
  await run(io, ['shell', '--user=', '--insecure-skip-tls-verify=false'])
  t.strictSame(
    connects.map(({ auth, tls }) => [auth, tls]),
    [[null, null]],
  )
})

/** The requests that are sent for these lines at the prompt; ^C and ^D stand for those keys. */
async function requestsAfter(text: string): Promise<string[]> {
  const keys: Readonly<Record<string, Typed>> = { '^C': { kind: 'interrupted' }, '^D': { kind: 'ended' } }
  const typed = text.split('\n').map((line): Typed => keys[line] ?? { kind: 'line', line })
  const prompt: Prompt = async () => typed.shift() ?? { kind: 'ended' }
  const { io, calls } = record({ answers: { 'etcdserverpb.KV/Txn': new Error('denied') } })
  await run({ ...io, prompt }, ['shell', '--history='])
  return calls.map(({ name }) => name.replace('etcdserverpb.KV/', ''))
}

t.test('at the prompt, the input of a command that failed is ignored up to Ctrl-C or Ctrl-D', async t => {
  const branches = '\n\nput k then\n\ndel k\n\n'
  for (const [text, requests] of [
    [`txn\nmod("k") >> "0"${branches}^C\nget k`, ['Range']],
    [`txn --wrong\nmod("k") > "0"${branches}^D\nget k`, ['Range']],
    ['import\nbroken\ndel k\n^D\nget k', ['Range']],
    [`txn\nmod("k") > "0"${branches}get k`, ['Txn', 'Range']],
    ['import\n{"key":"k","value":""}\n^D\nget k', ['Txn', 'Range']],
    ['import\n^C\nget k', ['Range']],
  ] as const)
    t.strictSame(await requestsAfter(text), requests, JSON.stringify(text))
})

t.test('a command with only one output format ignores the format of the shell', async t => {
  const answers = { 'etcdserverpb.KV/Range': { kvs: [pair('k', 'v')], count: '1' } }
  const { io, out } = record({ answers, input: 'export' })
  t.equal(await run(io, ['shell', '-w', 'json']), 0)
  t.equal(out(), '{"key":"k","value":"v"}\n')
  t.equal(await run(record({ env: { ETCDCTL_WRITE_OUT: 'json' } }).io, ['export']), 0, 'and of a variable')
  t.equal(await run(record().io, ['export', '-w', 'json']), 4, 'but not its own flag')
})

t.test('the format of the shell applies only to the commands that have it', async t => {
  const answers = { 'etcdserverpb.KV/Range': { kvs: [pair('k', 'v')], count: '1' } }
  const { io, out } = record({ answers, input: 'put k v\nget k\nmember list' })
  t.equal(await run(io, ['shell', '-w', 'table']), 0)
  t.match(out(), /^OK\nk\nv\n\+-/)
  const own = record({ input: 'get k -w table' })
  t.equal(await run(own.io, ['shell', '-w', 'table']), 4, "the command's own flag is still checked")
})

t.test('the input of a misspelt txn, or of a here-document, is not run as commands', async t => {
  const rest = '\nmod("k") > "0"\n\nput k then\n\ndel k\n\n'
  for (const first of ['tnx', 'kvorum -w json TXN -i', 'improt', 'txn <<EOF', "kvorum txn<<'EOF'"]) {
    const recorder = record({ input: `${first}${rest}` })
    t.equal(await run(recorder.io, ['shell']), 1)
    t.strictSame(recorder.calls, [], first)
    t.strictSame(await requestsAfter(`${first}${rest}^C\nget k`), ['Range'], `${first}, at the prompt`)
  }
  for (const first of ['gte k', 'exprot', 'import < file'])
    t.strictSame(await requestsAfter(`${first}\nget k`), ['Range'], `the shell continues after ${first}`)
})

t.test('Ctrl-C during a command discards the rest of a paste', async t => {
  const keyboard = new PassThrough()
  const prompt = createPrompt(keyboard as never, new PassThrough().resume() as never)
  const listeners = new Set<() => void>()
  const onInterrupt = (listener: () => void): (() => void) => {
    listeners.add(listener)
    return () => void listeners.delete(listener)
  }
  const { io, calls } = record()
  const connect: typeof io.connect = async options => ({
    ...(await io.connect(options)),
    watch: () => {
      for (const listener of listeners) listener()
      keyboard.write('get a\rget b\rexit\r')
      throw new Error('closed')
    },
  })
  keyboard.write('put k v\rwatch k\rdel k\rdel --prefix k')
  await run({ ...io, prompt, onInterrupt, connect }, ['shell', '--history='])
  t.strictSame(
    calls.map(({ name }) => name.replace('etcdserverpb.KV/', '')),
    ['Put', 'Range', 'Range'],
  )
})

t.test('a pasted tab is text at every prompt, and a typed one completes', async t => {
  const keyboard = new PassThrough()
  const prompt = createPrompt(keyboard as never, new PassThrough().resume() as never)
  const lineAfter = (keys: string): Promise<Typed> => {
    keyboard.write(keys)
    return prompt({
      prompt: '',
      history: [],
      complete: async line => {
        setImmediate(() => keyboard.write('\r'))
        return [['get'], line]
      },
    })
  }
  t.strictSame(await lineAfter('ge\t'), { kind: 'line', line: 'get' })
  t.strictSame(await lineAfter('put\tk "a\t\tb"\r'), { kind: 'line', line: 'put\tk "a\t\tb"' })
  t.strictSame(await lineAfter('ge\t'), { kind: 'line', line: 'get' })
})

t.test('a history that is not a regular file, like /dev/null, keeps its permissions', async t => {
  const path = join(t.testdir(), 'pipe')
  execFileSync('mkfifo', ['-m', '666', path])
  const writer = spawn('sh', ['-c', ': > "$0"', path])
  t.teardown(() => void writer.kill())
  t.strictSame(openHistory(path, () => undefined).lines, [])
  t.equal(statSync(path).mode & 0o777, 0o666)
})

t.test('a quoted value of very many lines in a script', async t => {
  const value = '{"a": "b"}\n'.repeat(15_000)
  for (const quoted of [`'${value}'`, `$'${value}'`, JSON.stringify(value).replaceAll('\\n', '\n')]) {
    const { io, calls } = record({ input: `put 'k\n'"\n"\\\n2 ${quoted}\nget k` })
    t.equal(await run(io, ['shell']), 0)
    const { key, value: written } = calls[0]!.request as Record<'key' | 'value', Uint8Array>
    t.equal(Buffer.from(key).toString(), 'k\n\n2')
    t.ok(Buffer.from(value).equals(written))
    t.equal(calls.length, 2)
  }
})

t.test('a script or a transaction in UTF-16 is refused with one message that says so', async t => {
  const little = Buffer.from('\ufeffput a 1\r\nput b 2\r\n', 'utf16le')
  for (const bytes of [little, Buffer.from(little).swap16()])
    for (const command of ['shell', 'txn']) {
      const { io, err } = record({ input: toByteText(bytes) })
      t.equal(await run(io, [command]), 3)
      t.match(err(), /^Error: .*the input is UTF-16: save the file as UTF-8.*$/)
    }
})
