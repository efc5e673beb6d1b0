import { deepEqual, equal } from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { asNodeTells, fromByteText, isText, LOST, toByteText } from '#src/byteText.js'
import { givenArguments } from '#src/commandLine.js'
import { linesOf } from '#src/inputLines.js'
import { run } from '#src/run.js'
import { record, type Script } from './fakes.js'

const hex = (bytes: unknown): string => Buffer.from(bytes as Uint8Array).toString('hex')

async function play(argv: readonly string[], script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, argv)
  return { status, err: recorder.err(), calls: recorder.calls }
}

t.test('text keeps every byte', async t => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 12 }), bytes => {
      const text = toByteText(bytes)
      equal(hex(fromByteText(text)), hex(bytes))
      equal(isText(text), Buffer.from(Buffer.from(bytes).toString('utf8')).equals(bytes))
      equal(asNodeTells(text), Buffer.from(bytes).toString('utf8'))
    }),
    { numRuns: 2_000, seed: 7 },
  )
  t.equal(toByteText(Buffer.from('é\ufffd😀')), 'é\ufffd😀')
})

t.test('arguments have the bytes of the command line', async t => {
  const line = (...parts: (string | Uint8Array)[]) =>
    Buffer.concat(parts.flatMap(each => [Buffer.from(each), Buffer.of(0)]))
  const key = Buffer.from('d6d0', 'hex')
  const argv = ['put', key.toString('utf8'), '']
  const all = line('node', '--no-warnings', '/bin/kvorum.js', 'put', key, '')
  t.same(
    givenArguments(argv, {}, () => all)
      .map(fromByteText)
      .map(hex),
    ['707574', 'd6d0', ''],
  )
  const lost = ['put', LOST + LOST, '']
  t.same(
    givenArguments(argv, {}, () => line('another', 'title', 'x')),
    lost,
    'a process may change its title',
  )
  const none = (): never => {
    throw new Error('there is no such file')
  }
  t.same(givenArguments(argv, {}, none), lost, 'not on this system')
  const replaced = line('node', 'kvorum.js', ...argv)
  t.same(
    givenArguments(argv, { npm_config_user_agent: 'npm/10' }, () => replaced),
    lost,
    'npx replaced them before',
  )
  t.same(
    givenArguments(argv, {}, () => replaced),
    argv,
    'somebody means this character',
  )
  t.same(givenArguments(['put', 'é'], {}, none), ['put', 'é'], 'nothing to look up')
})

t.test('lines of any bytes, in pieces of any size', async t => {
  const split = async (bytes: Uint8Array, size: number): Promise<string[]> => {
    const lines: string[] = []
    const pieces = async function* () {
      for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
    }
    for await (const line of linesOf(pieces())) lines.push(hex(fromByteText(line)))
    return lines
  }
  const bytes = Buffer.from('61ff0a0d0a0ae280a80d620d0a63', 'hex')
  for (let size = 1; size <= bytes.length; size++)
    deepEqual(await split(bytes, size), ['61ff', '', '', 'e280a80d62', '63'], `pieces of ${size}`)
  t.same(await split(Buffer.of(), 1), [])
})

t.test('a line without end is refused', async t => {
  const endless = async function* () {
    yield Buffer.from('first\n')
    for (const piece = Buffer.alloc(1 << 20, 'x'); ;) yield piece
  }
  const lines = linesOf(endless())
  t.match(await lines.next(), { value: 'first' })
  await t.rejects(lines.next(), /line 2 of the input is longer than 128 MiB/)
})

t.test('every command takes keys and values that are no text', async t => {
  const odd = toByteText(Buffer.from('d6d0', 'hex'))
  const rows: readonly (readonly [readonly string[], (request: never) => unknown[], string[]])[] = [
    [['put', odd, `v${odd}`], (r: Row) => [r.key, r.value], ['d6d0', '76d6d0']],
    [['get', odd, odd], (r: Row) => [r.key, r.range_end], ['d6d0', 'd6d0']],
    [['del', odd, '--prefix'], (r: Row) => [r.key, r.range_end], ['d6d0', 'd6d1']],
    [['watch', odd], (r: Row) => [r.key], ['d6d0']],
    [['role', 'grant-permission', 'r', 'read', odd], (r: Row) => [r.perm.key], ['d6d0']],
    [['role', 'revoke-permission', 'r', odd], (r: Row) => [r.key], ['d6d0']],
    [['shard', 'split', '--at', odd], (r: Row) => [r.at], ['d6d0']],
    [['put', '--escaped', '\\xd6\\n', '\\\\'], (r: Row) => [r.key, r.value], ['d60a', '5c']],
    [['shard', 'split', '--escaped', '--at=\\xd6'], (r: Row) => [r.at], ['d6']],
  ]
  for (const [argv, bytesOf, expected] of rows) {
    const { calls, err } = await play(argv)
    t.equal(err, '')
    t.same(bytesOf(calls[0]!.request as never).map(hex), expected, argv.slice(0, 2).join(' '))
  }
  const input = `value("\\x00\\xff") = "${odd}"\n\nput ${odd} "\\x01\\xfe"\nput "é${odd}" 'x'\n`
  const { calls } = await play(['txn'], { input })
  const { compare, success } = calls[0]!.request as Row
  t.same([compare[0]!.key, compare[0]!.value].map(hex), ['00ff', 'd6d0'])
  const puts = success.map(({ request_put: put }) => [put.key, put.value].map(hex))
  t.same(puts, [
    ['d6d0', '01fe'],
    ['c3a9d6d0', '78'],
  ])
})

interface Row {
  readonly [bytes: string]: unknown
  readonly perm: { readonly key: Uint8Array }
  readonly compare: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[]
  readonly success: readonly {
    readonly request_put: { readonly key: Uint8Array; readonly value: Uint8Array }
  }[]
}

t.test('what must be text, or has lost its bytes, is refused', async t => {
  const odd = toByteText(Buffer.from('d6d0', 'hex'))
  const rows: readonly (readonly [readonly string[], RegExp])[] = [
    [['put', LOST, 'v'], /is not UTF-8, and a wrapper program.*--escaped, such as \\xd6\\xd0/],
    [['get', 'k', '--user', `${odd}:x`], /--user must be UTF-8/],
    [['role', 'add', odd], /must be UTF-8/],
    [['role', 'grant-permission', odd, 'read', 'k'], /the role name must be UTF-8/],
    [['watch', 'k', '--', odd], /the command after -- must be UTF-8/],
    [['put', '--escaped', '\\q', 'v'], /"\\q" has an invalid escape/],
    [['put', '--escaped', '\\ud800', 'v'], /has an invalid escape/],
  ]
  for (const [argv, reason] of rows) {
    const { status, err, calls } = await play(argv)
    t.match({ status, err, calls }, { status: 128, err: reason, calls: [] }, String(reason))
  }
  const password = await play(['user', 'add', 'u', '--interactive=false'], { input: odd })
  t.match(password, { status: 1, err: /the password on the standard input must be UTF-8/, calls: [] })
})
