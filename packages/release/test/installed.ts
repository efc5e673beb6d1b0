import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Test } from 'tap'

export const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))

/** Of a user's shell: without what npm and a test runner add. */
const env = Object.fromEntries(
  Object.entries({ NODE_EXTRA_CA_CERTS: process.env['KVORUM_TEST_REGISTRY_CERTS'], ...process.env }).filter(
    ([name]) => name !== 'NODE_OPTIONS' && !/^(npm_|TAP|INIT_CWD)/.test(name),
  ),
)

/** Outside of this checkout: Node.js would find there what is not installed. */
export function emptyFolder(t: Test): string {
  const folder = mkdtempSync(join(tmpdir(), 'kvorum-install-'))
  // A node that has freed its port may still be closing its files.
  t.teardown(() => rm(folder, { recursive: true, force: true, maxRetries: 10 }))
  writeFileSync(join(folder, 'package.json'), '{ "private": true }\n')
  return folder
}

export async function run(cwd: string, program: string, ...argv: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, argv, { cwd, env, maxBuffer: 1e8 })
  return stdout
}

/** A first port of three nodes, each with the next one for its peers, as `kvorum dev --port-base` takes them. */
export async function freePortBase(): Promise<number> {
  for (let base = 3000 + (process.pid % 500) * 4; ; base += 2) {
    const ports = [0, 20_000, 30_000].flatMap(offset => [base + offset, base + offset + 1])
    const free = await Promise.all(ports.map(isFree))
    if (free.every(Boolean)) return base
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  const listened = new Promise<boolean>(resolve => {
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => resolve((server.address() as AddressInfo).port === port))
  })
  const free = await listened
  server.close()
  return free
}

const PROGRAM = `
const db = await connect({ endpoints: process.argv.slice(2) })
const { revision } = await db.put('greeting', 'hello', { timeoutMs: 20_000 })
const entry = await db.get('greeting')
console.log(revision > 1, entry?.text())
await db.close()
`
const TYPED = `
import { connect, KvorumError, type Entry, type WatchEvent } from 'kvorum'

const db = await connect({ endpoints: process.argv.slice(2), timeoutMs: 20_000 })
const entry: Entry | null = await db.get('greeting')
const text: string | undefined = entry?.text()
// @ts-expect-error a number is no value
const refused: unknown = await db.put('greeting', 7).catch((error: unknown) => error)
let seen: WatchEvent | undefined
for await (const event of db.watch({ prefix: 'greet' }, { from: 1 })) {
  seen = event
  break
}
console.log(text, refused instanceof KvorumError && refused.code, seen?.kind)
await db.close()
`

const EMBEDDED = `
import type { KvorumClient } from 'kvorum'
import { startNode, type EmbeddedNode } from 'kvorum/embed'

const node: EmbeddedNode = await startNode()
const db: KvorumClient = node.db
await db.put('greeting', 'from here')
console.log((await db.get('greeting'))?.text())
await node.close()
`

const SIMULATED = `
import { simulate, type Run } from 'kvorum/testing'

const run: Run<string | undefined> = await simulate({ seed: 1, nodes: 1 }, async ({ db, clock }) => {
  await db.put('greeting', 'from a simulation')
  await clock.sleep(5_000)
  return (await db.get('greeting'))?.text()
})
console.log(run.value)
`

/** What a new user does with an installed kvorum: a cluster, a program, and one with types. */
export async function useInstalled(t: Test, folder: string): Promise<void> {
  const kvorum = join(folder, 'node_modules/.bin/kvorum')
  const base = await freePortBase()
  const dev = spawn(kvorum, ['dev', `--port-base=${base}`], {
    cwd: folder,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  t.teardown(() => ended(dev))
  const said = await hears(dev, /Try it, in another terminal/)
  t.match(said, /3 nodes on this machine/)
  t.equal(
    await run(folder, kvorum, 'put', 'colour', 'blue'),
    'OK\n',
    'the command finds the cluster of its folder',
  )
  t.equal(await run(folder, kvorum, 'user', 'add', 'ann:secret'), 'User ann created\n')
  const endpoints = [0, 20_000, 30_000].map(offset => `127.0.0.1:${base + offset}`)

  const console = await fetch(`http://${endpoints[0]}/console`)
  t.match(await console.text(), /<title>kvorum<\/title>/, 'the console is there')

  writeFileSync(join(folder, 'plain.mjs'), `import { connect } from 'kvorum'\n${PROGRAM}`)
  t.equal(await run(folder, process.execPath, 'plain.mjs', ...endpoints), 'true hello\n')
  writeFileSync(
    join(folder, 'plain.cjs'),
    `const { connect } = require('kvorum')\nvoid (async () => {${PROGRAM}})()\n`,
  )
  t.equal(await run(folder, process.execPath, '--no-warnings', 'plain.cjs', ...endpoints), 'true hello\n')

  writeFileSync(join(folder, 'typed.mts'), TYPED)
  writeFileSync(join(folder, 'embedded.mts'), EMBEDDED)
  writeFileSync(join(folder, 'simulated.mts'), SIMULATED)
  writeFileSync(
    join(folder, 'typed.cts'),
    `import { connect } from 'kvorum'\nexport const db = connect({ endpoints: [] })\nexport { startNode } from 'kvorum/embed'\nexport { simulate } from 'kvorum/testing'\n`,
  )
  mkdirSync(join(folder, 'node_modules/@types'), { recursive: true })
  for (const types of ['@types/node', 'undici-types'])
    symlinkSync(join(ROOT, 'node_modules', types), join(folder, 'node_modules', types))
  const strict = [
    '--strict',
    '--exactOptionalPropertyTypes',
    '--module',
    'nodenext',
    '--target',
    'es2022',
    '--types',
    'node',
  ]
  await run(
    folder,
    process.execPath,
    join(ROOT, 'node_modules/typescript/bin/tsc'),
    ...strict,
    'typed.mts',
    'typed.cts',
    'embedded.mts',
    'simulated.mts',
  )
  t.equal(await run(folder, process.execPath, 'embedded.mjs'), 'from here\n')
  t.equal(await run(folder, process.execPath, 'simulated.mjs'), 'from a simulation\n')
  t.equal(
    await run(folder, process.execPath, 'typed.mjs', ...endpoints),
    'hello ERR_KV_INVALID_ARGUMENT put\n',
  )
  dev.kill('SIGKILL')
  await once(dev, 'exit')
  for (const endpoint of endpoints) await gone(Number(endpoint.split(':')[1]))
  t.pass('the nodes end with what started them, whatever ended it')
}

async function hears(child: ChildProcess, pattern: RegExp): Promise<string> {
  let said = ''
  for await (const chunk of child.stdout!) {
    said += String(chunk)
    if (pattern.test(said)) return said
  }
  throw new Error(`it ended, and said only: ${said}`)
}

async function gone(port: number): Promise<void> {
  while (!(await isFree(port))) await new Promise(resolve => setTimeout(resolve, 50))
}

async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  child.kill('SIGTERM')
  await once(child, 'exit')
}
