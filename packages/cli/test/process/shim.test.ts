import { execFile } from 'node:child_process'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'

const file = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const SHIM = file('bin/kvorum.js')
const HEALTHCHECK = file('bin/healthcheck.js')

/** Runs node without what a test runner adds to it. */
const runNode = (argv: readonly string[], env: NodeJS.ProcessEnv = {}) =>
  ended('/usr/bin/env', ['-u', 'NODE_OPTIONS', process.execPath, ...argv], env)

async function ended(program: string, argv: readonly string[], env: NodeJS.ProcessEnv) {
  try {
    const { stdout, stderr } = await promisify(execFile)(program, argv, {
      env: { PATH: process.env['PATH'] ?? '', ...env },
    })
    return { status: 0, stdout, stderr }
  } catch (error) {
    const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
    return { status: code, stdout, stderr }
  }
}

t.test('an old Node gets one clear sentence', async t => {
  const pretend = `Object.defineProperty(process, 'versions', { value: { node: '20.18.3' } }); require(${JSON.stringify(SHIM)})`
  const { status, stdout, stderr } = await runNode(['-e', pretend])
  t.equal(status, 1)
  t.equal(stdout, '')
  t.match(stderr, /^kvorum needs Node\.js 20\.19 or newer; this is v[0-9.]+\.\n$/)
})

t.test('the command runs, and its status is the command’s', async t => {
  t.match(await runNode([SHIM, '--help']), { status: 0, stdout: /^Usage: kvorum/, stderr: '' })
  t.match(await runNode([SHIM, 'nonsense']), {
    status: 1,
    stdout: '',
    stderr: /unknown command "nonsense"/,
  })
  t.match(await runNode([SHIM, 'server', '--help']), { status: 0, stdout: /^Usage: kvorum server/ })
  t.match(await runNode([SHIM, 'server', '--nonsense']), {
    status: 2,
    stdout: '',
    stderr: /Unknown flag --nonsense/,
  })
  const closed = await runNode([SHIM, 'get', 'k', '--endpoints', '127.0.0.1:1'])
  t.match(closed, { status: 1, stdout: '', stderr: /^Error: no server can be reached/ })
})

t.test(
  'keys arrive as the bytes that they are, or not at all',
  { skip: process.platform !== 'linux' },
  async t => {
    // A shell, because Node hands on nothing but UTF-8. No role can have such a name: it is refused without a server.
    const add = (key: string, env: NodeJS.ProcessEnv = {}) => {
      const script = `exec env -u NODE_OPTIONS "$0" --no-warnings "$1" role add "$(printf '${key}')"`
      return ended('/bin/sh', ['-c', script, process.execPath, SHIM], env)
    }
    t.match(await add('\\326\\320'), { status: 128, stderr: /role add: ".+" must be UTF-8/ })
    const behindNpx = await add('\\357\\277\\275', { npm_execpath: '/npx' })
    t.match(behindNpx, { status: 128, stderr: /is not UTF-8, and a wrapper program/ })
  },
)

t.test('a put without a value changes nothing', async t => {
  const put = (from: string) =>
    ended('/bin/sh', ['-c', `${from}`, process.execPath, SHIM], { ETCDCTL_ENDPOINTS: '127.0.0.1:1' })
  const command = 'env -u NODE_OPTIONS "$0" "$1" put k'
  for (const input of [`${command} </dev/null`, `${command} <&-`, `: | ${command}`])
    t.match(await put(input), { status: 128, stderr: /there is no value/ }, input)
  const empty = await put(`f=$(mktemp); ${command} <"$f"; s=$?; rm "$f"; exit $s`)
  t.match(empty, { status: 1, stderr: /no server can be reached/ }, 'an empty file is a value')
})

t.test(
  'libuv’s pool has its size before anything uses it',
  { skip: process.platform !== 'linux' },
  async t => {
    // libuv starts all its threads for the first job. Nothing here may wait, because the command exits on a timer.
    const count = `process.once('exit', () => {
      require('fs').stat('.', () => {})
      console.log('threads', require('fs').readdirSync('/proc/self/task').length)
    })
    require(${JSON.stringify(SHIM)})`
    const threads = async (size?: string): Promise<number> => {
      const { stdout } = await runNode(['-e', count], size === undefined ? {} : { UV_THREADPOOL_SIZE: size })
      return Number(/threads (\d+)/.exec(stdout)?.[1])
    }
    const few = await threads('1')
    t.equal(await threads(), few + 15, '16 where nothing is said')
    t.equal(await threads('3'), few + 2, 'what is said counts')
  },
)

t.test('under the name of etcd it starts a server, under that of etcdctl it is the command', async t => {
  const directory = t.testdir({ etcd: t.fixture('symlink', SHIM), etcdctl: t.fixture('symlink', SHIM) })
  const help = (name: string) => runNode([join(directory, name), '--help'])
  t.match(await help('etcd'), { status: 0, stdout: /^Usage: kvorum server \[flags\]/ })
  t.match(await help('etcdctl'), { status: 0, stdout: /^Usage: kvorum </ })
})

t.test('the health check of the image', async t => {
  const server = createServer((request, response) => {
    response.statusCode = request.url === '/health' ? 200 : 503
    response.end()
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`
  t.equal((await runNode([HEALTHCHECK, `${url}/health`])).status, 0)
  t.equal((await runNode([HEALTHCHECK, `${url}/other`])).status, 1)
  const nobody = await runNode([HEALTHCHECK, 'http://127.0.0.1:1/health'])
  t.equal(nobody.status, 1)
  t.match(nobody.stderr, 'ECONNREFUSED')
})
