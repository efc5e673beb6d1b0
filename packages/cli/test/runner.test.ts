import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'

const RUNNER = fileURLToPath(new URL('runner/main.js', import.meta.url))
const TAP = `import t from '${import.meta.resolve('tap')}'\n`

t.test('the runner of the tests passes only files that check something and end well', async t => {
  const directory = t.testdir({
    'passes.mjs': `${TAP}t.pass('one'); t.pass('two')`,
    'fails.mjs': `${TAP}t.fail('on purpose')`,
    'crashes.mjs': `${TAP}t.pass('so far'); process.kill(process.pid, 'SIGKILL')`,
    'empty.mjs': '',
  })
  const run = (...files: string[]): object =>
    spawnSync(process.execPath, [RUNNER, ...files.map(file => join(directory, file))], {
      encoding: 'utf8',
      env: {},
    })
  t.match(run('passes.mjs', 'passes.mjs'), { status: 0, stdout: '# { total: 2, pass: 2, fail: 0,' })
  t.match(run('passes.mjs', 'fails.mjs', 'crashes.mjs', 'empty.mjs', 'missing.mjs'), {
    status: 1,
    stdout: /not ok 1 - on purpose[^]*# \{ total: 6, pass: 2, fail: 4,/,
  })
  t.match(run(), { status: 1 })
})
