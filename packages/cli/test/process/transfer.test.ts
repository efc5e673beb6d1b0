import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { existsSync } from 'node:fs'
import t from 'tap'
import { Cluster } from './cluster.js'
import { cleanEnvironment, KVORUM, kvorum } from './program.js'

t.setTimeout(180_000)

const cluster = await Cluster.start(t, { nodes: 1 })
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
