import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { inBatches } from '../runner/batches.js'

const MAIN = fileURLToPath(new URL('../runner/main.js', import.meta.url))
const IMPORT = `import t from '${import.meta.resolve('tap')}'\n`
const PASSES = `t.test('passes', async t => t.pass())`

/** Runs files with these bodies in one shared process. */
function run(t: Test, ...bodies: string[]): { status: number | null; passed: boolean[]; stdout: string } {
  const test = Object.fromEntries(bodies.map((body, i) => [`${i}.test.js`, IMPORT + body]))
  const cwd = t.testdir({ 'package.json': '{ "type": "module" }', test })
  const files = Object.keys(test).map(name => join('test', name))
  const { status, stdout } = spawnSync(process.execPath, [MAIN, ...files], { cwd, encoding: 'utf8' })
  return { status, passed: (stdout.match(/^(not )?ok - /gm) ?? []).map(line => line === 'ok - '), stdout }
}

t.test('only neighbours directly in a test folder share a process', async t => {
  const batches = [
    ['a/test/1.test.js', 'a/test/2.test.js'],
    ['b/test/1.test.js'],
    ['b/test/1.long.js'],
    ['b/test/process/1.test.js'],
    ['b/test/process/2.test.js'],
  ]
  t.same(inBatches(batches.flat()), batches)
  const many = Array.from({ length: 20 }, (_, i) => `a/test/${i}.test.js`)
  t.same(inBatches(many), [many.slice(0, 16), many.slice(16)])
})

t.test('a file is torn down before the next one begins', async t => {
  const { status, passed, stdout } = run(
    t,
    `t.teardown(() => { globalThis.tornDown = true }); await null; ${PASSES}`,
    `t.test('sees it', async t => { t.ok(globalThis.tornDown); t.ok(t.testdir()); t.skip('not now') })`,
  )
  t.same({ status, passed }, { status: 0, passed: [true, true] })
  t.match(stdout, '# { total: 4, pass: 3, fail: 0, skip: 1 }')
})

t.test('a test without checks of its own counts as one', async t => {
  const { status, stdout } = run(t, PASSES, `t.test('uses node:assert', async () => {})`)
  t.equal(status, 0)
  t.match(stdout, '# { total: 2, pass: 2, fail: 0, skip: 0 }')
})

t.test('a failure is reported for its file, and the other files still run', async t => {
  const { status, passed, stdout } = run(
    t,
    `t.test('fails', async t => t.equal(1, 2, 'one is two'))`,
    `throw new Error('does not load')`,
    `t.test('throws later', () => new Promise(() => setImmediate(() => { throw new Error('later') })))`,
    `t.setTimeout(1); t.test('hangs', () => new Promise(end => setTimeout(end, 200)))`,
    '// It checks nothing.',
    `process.env.LEFT_BEHIND = 'yes'; ${PASSES}`,
    PASSES,
  )
  t.same({ status, passed }, { status: 1, passed: [false, false, false, false, false, false, true] })
  t.match(stdout, 'one is two')
  t.match(stdout, 'To run it again: node test/0.test.js')
})

t.test('files that never ran have failed', async t => {
  const { status, passed } = run(t, PASSES, 'process.exit(0)', PASSES)
  t.same({ status, passed }, { status: 1, passed: [true, false, false] })
})

t.test('a process that ends badly after its last file has failed', async t => {
  const { status, passed } = run(t, `process.on('exit', () => process.reallyExit(3)); ${PASSES}`, PASSES)
  t.same({ status, passed }, { status: 1, passed: [true, false] })
})

t.test('a process that a file keeps from ending has failed', async t => {
  const hurry = `const later = setTimeout; globalThis.setTimeout = act => later(act, 1)`
  const { status, stdout } = run(
    t,
    `setInterval(() => {}, 1000); ${PASSES}`,
    `t.teardown(() => { ${hurry} }); ${PASSES}`,
  )
  t.equal(status, 1)
  t.match(stdout, 'has left a server, socket or timer running')
})
