import { EventEmitter, once } from 'node:events'
import t from 'tap'
import type { Io } from '#src/io.js'
import { run } from '#src/run.js'
import { base64, pair, record, type Script } from './fakes.js'

const EVENTS = [
  { events: [{ kv: pair('k', 'a "b"\n') }, { type: 'DELETE', kv: pair('k', '') }] },
  { events: [{ kv: { ...pair('k', ''), value: base64('é') } }] },
]

async function play(argv: string, script: Script = {}) {
  const recorder = record({ watch: EVENTS, ...script })
  const status = await run(recorder.io, argv.split(' '))
  const { programs, calls } = recorder
  return { status, err: recorder.err(), out: recorder.out(), programs, calls }
}

const range = (key: string, end = '') => [{ request: { key: Buffer.from(key), range_end: Buffer.from(end) } }]

t.test('a watch runs the command behind -- for every change, as etcdctl does', async t => {
  const { status, programs, calls, out } = await play('watch k z --rev 3 -- echo -n k')
  t.equal(status, 0)
  t.match(calls, range('k', 'z'))
  t.match(out, /^PUT\nk\n/, 'it is printed, too')
  const variables = (type: string, value: string) => ({
    ETCD_WATCH_REVISION: '7',
    ETCD_WATCH_EVENT_TYPE: `"${type}"`,
    ETCD_WATCH_KEY: '"k"',
    ETCD_WATCH_VALUE: value,
  })
  t.same(programs, [
    [['echo', '-n', 'k'], variables('PUT', '"a \\"b\\"\\n"')],
    [['echo', '-n', 'k'], variables('DELETE', '""')],
    [['echo', '-n', 'k'], variables('PUT', '"é"')],
  ])
})

t.test('a command that fails ends the watch', async t => {
  const { status, programs, err } = await play('watch k -- false', {
    programs: [null, 'ended with status 1'],
  })
  t.equal(status, 1)
  t.equal(programs.length, 2)
  t.equal(err, 'Error: the command false ended with status 1, so the watch ends.')
})

t.test('keys of the environment, and keys that begin with a dash', async t => {
  const env = { ETCDCTL_WATCH_KEY: 'e', ETCDCTL_WATCH_RANGE_END: 'f' }
  t.match((await play('watch', { env })).calls, range('e', 'f'))
  const both = await play('watch -- echo x', { env })
  t.match(both, { calls: range('e', 'f'), programs: { length: 3 } })
  t.match((await play('watch k', { env })).calls, range('k'), 'an argument is nearer')
  t.match(await play('watch -- -k'), { calls: range('-k'), programs: [] })
  t.match(await play('watch -- -k -- echo'), { calls: range('-k'), programs: { length: 3 } })
  for (const [argv, reason] of [
    ['watch', /a key is missing/],
    ['watch k --', /a command is missing after --/],
    ['watch a b c', /"c" is an unexpected argument; put -- before a command/],
  ] as const)
    t.match(await play(argv), { status: 128, err: reason, calls: [] }, argv)
})

t.test('the interactive watch takes lines', async t => {
  const input = 'watch "\\x6b" z\nput k v\nwatch\nprogress\nwatch m --prefix -- echo "a b"'
  const { status, err, calls, programs } = await play('watch -i', { input })
  t.equal(status, 1)
  t.match(calls, [...range('k', 'z'), ...range('m', 'n')])
  t.match(programs[0], [['echo', 'a b'], {}])
  t.match(
    err,
    /Invalid command put k v \(each line must be watch <key> ..., or progress\)\nInvalid command watch \(a key/,
  )
  t.match(err, /end of input; all watches are closed/)
  const failing = await play('watch -i', { input: 'watch k -- false', programs: ['ended with status 1'] })
  t.match(failing, { status: 1, err: /the command false ended with status 1/ })
})

t.test('interactive watches end with their command, even if the connection stays open', async t => {
  const recorder = record({ watch: EVENTS, input: 'watch k -- echo' })
  const stream = new EventEmitter()
  const connect: Io['connect'] = async options => {
    const connection = await recorder.io.connect(options)
    return {
      ...connection,
      watch: async function* (request) {
        try {
          await once(stream, 'change')
          yield* connection.watch(request)
        } finally {
          stream.emit('end')
        }
      },
    }
  }
  await run({ ...recorder.io, connect }, ['watch', '-i'])
  stream.emit('change')
  await once(stream, 'end')
  t.strictSame([recorder.out(), recorder.programs], ['', []])
})
