import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { emptyFolder, freePortBase, ROOT, run } from './installed.js'

/** The installed package under the test runner, bundlers and compiler settings that many projects have. */

t.setTimeout(600_000)

const TOOLS = ['jest@30.5.2', 'webpack@5.102.1', 'webpack-cli@6', 'zone.js@0.16', '@types/node@20']

const folder = emptyFolder(t)
const port = await freePortBase()
const packed = await run(ROOT, 'npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', folder)
await run(folder, 'npm', 'install', '--no-audit', '--no-fund', join(folder, packed.trim()), ...TOOLS)

const write = (name: string, text: string): void => writeFileSync(join(folder, name), text)
const node = (...argv: readonly string[]): Promise<string> => run(folder, process.execPath, ...argv)

const JEST_TESTS = `
const { connect } = require('kvorum')
const { startCluster, startNode } = require('kvorum/embed')
const { simulate } = require('kvorum/testing')

async function use(db) {
  await db.put('k', new TextEncoder().encode('v'))
  expect((await db.get('k')).text()).toBe('v')
}

test('a cluster', async () => {
  const cluster = await startCluster()
  await cluster.nodes[2].close()
  await use(cluster.db)
  await cluster.restart(2)
  await use(cluster.nodes[2].db)
  await cluster.close()
})

test('a node with a port, whose directory is locked', async () => {
  const flags = { 'listen-client-urls': 'http://127.0.0.1:${port}', 'connection-thread': true }
  const node = await startNode({ dataDir: 'data', flags })
  const db = await connect({ endpoints: '127.0.0.1:${port}' })
  await use(db)
  await expect(startNode({ dataDir: 'data' })).rejects.toThrow(/Another process/)
  await db.close()
  await node.close()
})

test('a simulation', () => simulate({ seed: 1 }, ({ db }) => use(db)))
`

t.test('Jest, which runs tests in a context of their own', async t => {
  write('store.test.js', JEST_TESTS)
  const report = await node('node_modules/jest/bin/jest.js', '--json', '--forceExit', '--testTimeout=120000')
  t.match(JSON.parse(report), { numPassedTests: 3, numFailedTests: 0 })
})

const PROGRAM = `
import { connect } from 'kvorum'
const db = await connect({ endpoints: '127.0.0.1:${port}' })
await db.put('k', 'stored')
console.log((await db.get('k')).text())
await db.close()
`

/** Runs the program in its argument beside a server. */
const WITH_SERVER = `
import { startNode } from 'kvorum/embed'
const node = await startNode({ flags: { 'listen-client-urls': 'http://127.0.0.1:${port}' } })
const program = await import(process.argv[2])
// What webpack makes of a program with a top-level await is a promise.
await program.default
await node.close()
`

write('program.mjs', PROGRAM)
write('withServer.mjs', WITH_SERVER)

t.test('webpack', async t => {
  const output = ['--output-filename=webpack.cjs', '--output-library-type=commonjs2']
  await node(
    'node_modules/webpack/bin/webpack.js',
    '--target=node',
    '--mode=production',
    ...output,
    './program.mjs',
  )
  t.equal(await node('withServer.mjs', './dist/webpack.cjs'), 'stored\n')
})

t.test('esbuild, into an ES module', async t => {
  const banner = `import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);`
  const flags = ['--bundle', '--minify', '--platform=node', '--format=esm', `--banner:js=${banner}`]
  await run(folder, join(ROOT, 'node_modules/.bin/esbuild'), ...flags, '--outfile=esbuild.mjs', 'program.mjs')
  t.equal(await node('withServer.mjs', './esbuild.mjs'), 'stored\n')
})

t.test('Zone.js, which replaces the global Promise', async t => {
  t.equal(await node('--require=zone.js/node', 'withServer.mjs', './program.mjs'), 'stored\n')
})

const TYPED = `
import { connect } from 'kvorum'
import { startNode } from 'kvorum/embed'
import { simulate } from 'kvorum/testing'

// @ts-expect-error a number is no value
export const put = async () => (await startNode()).db.put('k', 7)
console.log(typeof connect, typeof simulate)
`

t.test('TypeScript with "module": "commonjs", which ignores the exports of a package', async t => {
  write('typed.ts', TYPED)
  const flags = ['--strict', '--module', 'commonjs', '--target', 'es2021', '--types', 'node']
  await node(join(ROOT, 'node_modules/typescript/bin/tsc'), ...flags, 'typed.ts')
  t.equal(await node('typed.js'), 'function function\n')
})
