import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { existsSync } from 'node:fs'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { cleanEnvironment, KVORUM, kvorum } from './program.js'

t.setTimeout(180_000)

const cluster = await Cluster.start(t, { nodes: 1, flags: ['--max-txn-ops=8', '--max-request-bytes=100000'] })
const ENDPOINTS = `--endpoints=${cluster.endpoints.join()}`

/** `script` runs the command as "$@". */
const inShell = (script: string, ...argv: string[]): SpawnSyncReturns<string> =>
  spawnSync('sh', ['-c', script, 'sh', process.execPath, KVORUM, ENDPOINTS, ...argv], {
    cwd: cluster.directory,
    env: cleanEnvironment(),
    encoding: 'utf8',
  })

const skip = existsSync('/dev/full') ? false : 'there is no /dev/full'

t.test('output that cannot be written is an error without a stack trace', { skip }, async t => {
  await kvorum([ENDPOINTS, 'put', 'full', 'v'])
  const { status, stderr } = inShell('"$@" > /dev/full', 'export', 'full')
  t.equal(status, 1)
  t.match(stderr, /^Error: cannot write to standard output: ENOSPC[^\n]*\n$/)
})

t.test('an export fails if the file takes only a part of its last line', async t => {
  await kvorum([ENDPOINTS, 'put', 'cut', 'v'.repeat(5000)])
  const { status, stderr } = inShell('ulimit -f 1; "$@" > cut.jsonl', 'export', 'cut')
  t.equal(status, 1)
  t.match(stderr, /^Error: cannot write to standard output: EFBIG[^\n]*\n$/)
})

const linesOf = (prefix: string, count: number, value: string): string =>
  Array.from({ length: count }, (_, i) => `${JSON.stringify({ key: `${prefix}${100 + i}`, value })}\n`).join(
    '',
  )

t.test('import and revert keep within the limits of the server', async t => {
  const input = linesOf('limits/large', 6, 'v'.repeat(60_000)) + linesOf('limits/small', 30, 'v')
  t.match(await kvorum([ENDPOINTS, 'import'], { input }), { status: 0, stderr: 'Imported 36 keys.' })
  const deleted = await kvorum([ENDPOINTS, 'del', '--prefix', 'limits/', '-w', 'json'])
  const { header } = JSON.parse(deleted.stdout) as { header: { revision: number } }
  const reverted = await kvorum([ENDPOINTS, 'revert', '--prefix', 'limits/', `--to=${header.revision - 1}`])
  t.match(reverted, { status: 0, stderr: 'Reverted 36 keys' })
  t.ok((await kvorum([ENDPOINTS, 'export', '--prefix', 'limits/'])).stdout === input)
  const tooLarge = await kvorum([ENDPOINTS, 'import'], { input: linesOf('too', 1, 'v'.repeat(200_000)) })
  t.match(tooLarge, { status: 1, stderr: /too large/ })
})

t.test('export keeps within --max-recv-bytes', async t => {
  const input = linesOf('pages', 12, 'v'.repeat(10_000))
  await kvorum([ENDPOINTS, 'import'], { input })
  const { stdout, stderr } = await kvorum([
    ENDPOINTS,
    'export',
    '--prefix',
    'pages',
    '--max-recv-bytes=50000',
  ])
  t.ok(stdout === input, stderr)
})

t.test('an answer above --max-recv-bytes says whether something was written', async t => {
  await kvorum([ENDPOINTS, 'put', 'bound', 'v'.repeat(5000)])
  const tooLarge = 'Error: the response is larger than --max-recv-bytes=1000\n'
  const read = await kvorum([ENDPOINTS, 'get', 'bound', '--max-recv-bytes=1000'])
  t.equal(read.stderr, tooLarge)
  const write = await kvorum([ENDPOINTS, 'put', 'bound', 'new', '--prev-kv', '--max-recv-bytes=1000'])
  t.equal(write.stderr, `${tooLarge}The write was applied; only the response was lost.\n`)
})

t.test('a directory as input is an error, not an empty file', async t => {
  t.match(inShell('"$@" < .', 'import'), { status: 1, stderr: 'Error: standard input is a directory' })
})

/** Puts the largest value that the server takes. The key and the value each have a tag and a length. */
async function putLargest(t: Test, key: string): Promise<string> {
  const input = 'v'.repeat(100_000 - key.length - 6)
  t.match(await kvorum([ENDPOINTS, 'put', key], { input: `${input}v` }), { stderr: 'request is too large' })
  t.match(await kvorum([ENDPOINTS, 'put', key], { input }), { status: 0 })
  return (await kvorum([ENDPOINTS, 'export', key])).stdout
}

t.test('the largest value that can be put can be imported', async t => {
  const input = linesOf('edge/a', 2, 'v') + (await putLargest(t, 'edge/b')) + linesOf('edge/c', 2, 'v')
  await kvorum([ENDPOINTS, 'del', 'edge/b'])
  t.match(await kvorum([ENDPOINTS, 'import'], { input }), { status: 0, stderr: 'Imported 5 keys.' })
  t.ok((await kvorum([ENDPOINTS, 'export', '--prefix', 'edge/'])).stdout === input)
})

t.test('revert names a value that leaves no room for its condition, and goes on with the others', async t => {
  const others = linesOf('back/a', 2, 'v') + linesOf('back/c', 2, 'v')
  await kvorum([ENDPOINTS, 'import'], { input: others })
  const largest = await putLargest(t, 'back/b')
  const deleted = await kvorum([ENDPOINTS, 'del', '--prefix', 'back/', '-w', 'json'])
  const to = (JSON.parse(deleted.stdout) as { header: { revision: number } }).header.revision - 1
  const { status, stderr } = await kvorum([ENDPOINTS, 'revert', '--prefix', 'back/', `--to=${to}`])
  t.equal(status, 1)
  t.match(stderr, /^Reverted 4 keys.*\nSkipped, .*--max-request-bytes: "back\/b"\n/)
  t.equal((await kvorum([ENDPOINTS, 'export', '--prefix', 'back/'])).stdout, others)
  const [advice] = /kvorum diff .*/.exec(stderr) ?? ['']
  inShell(advice.replace('KEY', 'back/b').replaceAll('kvorum', '"$@"'))
  t.ok((await kvorum([ENDPOINTS, 'export', 'back/b'])).stdout === largest, 'the advice works')
})
