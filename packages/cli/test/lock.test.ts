import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { Io } from '#src/io.js'
import { runProgram } from '#src/program.js'
import { run } from '#src/run.js'
import { Connections } from '#src/shell/connections.js'
import { runInterruptibly } from '#src/shell/interactive.js'
import { pair, record, type Script } from './fakes.js'

const RANGE = 'etcdserverpb.KV/Range'

async function play(argv: string, script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, argv.split(' '))
  return { status, out: recorder.out(), err: recorder.err(), recorder }
}

t.test('a lock is held while the command runs', async t => {
  const { status, recorder } = await play('lock l --ttl 5 -- ls -l')
  t.equal(status, 0)
  const asked = { name: Buffer.from('l'), ttl: 5, value: Buffer.of() }
  t.match(recorder.calls, [{ name: 'lock', request: asked }, { name: 'release' }])
  t.same(recorder.programs, [[['ls', '-l'], { ETCD_LOCK_KEY: 'l/7', ETCD_LOCK_REV: '5' }]])
  const failed = await play('lock l false', { programs: ['ended with status 7'] })
  t.match(failed, { status: 7, err: 'Error: the command false ended with status 7.' })
  t.match(failed.recorder.calls.at(-1), { name: 'release' })
  t.match(await play('lock l true', { lockLost: true }), { status: 1, err: /lost while the command ran/ })
})

t.test('without a command it is printed and held until somebody stops it', async t => {
  const answers = { [RANGE]: { kvs: [pair('l/7', '')] } }
  const { status, out, recorder } = await play('lock l', { answers })
  t.match({ status, out }, { status: 0, out: 'l/7\n\n' })
  t.match(recorder.calls, [{ name: 'lock' }, { name: RANGE }, { name: 'release' }])
  t.match(await play('lock l', { answers, lockLost: true }), {
    status: 1,
    err: /the lock or leadership was lost/,
  })
})

t.test('an election has a proposal, or listeners', async t => {
  const answers = { [RANGE]: { kvs: [pair('e/7', 'me')] } }
  const led = await play('elect e me', { answers })
  t.equal(led.out, 'e/7\nme\n')
  t.match(led.recorder.calls[0], { request: { value: Buffer.from('me') } })
  const heard = await play('elect e -l', { answers, watch: [{ events: [{ kv: pair('e/7', 'me') }] }, {}] })
  t.equal(heard.out, 'e/7\nme\n', 'once, as long as nothing changes')
  t.match(heard.recorder.calls[1], { name: 'watch', request: { key: Buffer.from('e/'), start_revision: 8 } })
  for (const argv of ['elect e', 'elect e me -l'])
    t.match(await play(argv), { status: 128, err: /either a proposal or --listen/ })
})

t.test('a lock that cannot be printed is released', async t => {
  for (const argv of ['lock l', 'elect e me']) {
    const { status, recorder } = await play(argv, { answers: { [RANGE]: new Error('no answer') } })
    t.equal(status, 1)
    t.equal(recorder.calls.at(-1)?.name, 'release')
  }
})

t.test('the status is that of the failed command, even if the lock cannot be released', async t => {
  const { io } = record({ programs: ['ended with status 7'] })
  const release = (): Promise<void> => Promise.reject(new Error('no server can be reached'))
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    return { ...connection, lock: async (...asked) => ({ ...(await connection.lock(...asked)), release }) }
  }
  t.equal(await run({ ...io, connect }, ['lock', 'l', 'false']), 7)
})

t.test('a listener says why its watch was canceled', async t => {
  t.match(await play('elect e -l', { watch: [{ canceled: true, compact_revision: '9' }] }), {
    status: 1,
    err: /the history before revision 9 has been compacted/,
  })
})

t.test('a signal that comes just before the command starts is not lost', async t => {
  t.match(await runProgram([process.execPath, '--eval', ''], {}, AbortSignal.abort()), {
    reason: /was not started/,
    status: 1,
  })
})

t.test('in the shell, Ctrl-C twice does not take the lock from a command that still runs', async t => {
  const recorder = record()
  let pressCtrlC = (): void => undefined
  const io: Io = {
    ...recorder.io,
    onInterrupt: listener => ((pressCtrlC = listener), () => undefined),
    runProgram: async () => {
      await nextTurn()
      pressCtrlC()
      pressCtrlC()
      await nextTurn()
      t.equal(recorder.closed(), 0)
      return { reason: 'ended with status 7', status: 7 }
    },
  }
  const connections = new Connections(options => io.connect(options))
  const prompt = async () => ({ kind: 'ended' }) as const
  t.equal(await runInterruptibly(io, connections, prompt, own => run(own, ['lock', 'l', 'job'])), 7)
})

t.test('a lost lock is reported with its cause', async t => {
  const { io, err } = record()
  const signal = AbortSignal.abort(new Error('lease 7 has expired or was revoked'))
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    return { ...connection, lock: async (...asked) => ({ ...(await connection.lock(...asked)), signal }) }
  }
  t.equal(await run({ ...io, connect }, ['lock', 'l']), 1)
  t.match(err(), /was lost \(its lease has expired or was revoked\)/)
})

t.test('a failure to release the lock does not hide that the command succeeded', async t => {
  const { io, err } = record()
  const release = (): Promise<void> => Promise.reject(new Error('no server can be reached'))
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    return { ...connection, lock: async (...asked) => ({ ...(await connection.lock(...asked)), release }) }
  }
  t.equal(await run({ ...io, connect }, ['lock', 'l', 'job']), 1)
  t.match(err(), /no server can be reached\nThe command job succeeded, but the lock could not be released/)
})
