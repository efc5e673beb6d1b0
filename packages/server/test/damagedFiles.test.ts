import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import files from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { KvNode } from '@kvorum/model'
import { REFUSAL_SENTENCES } from '@kvorum/node'
import {
  checkDirectory,
  createClusterNode,
  nodeSetup,
  SILENT,
  withRecovery,
  type Logger,
} from '@kvorum/server'
import { markDamaged } from '@kvorum/storage'
import { UNTIMED } from '#src/metrics/disk.js'
import { rememberRefusal } from '#src/replacement/refusedStore.js'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'
import { countKeys, putKey } from './memberCalls.js'

/** What a start makes of files that were damaged, with the real log and the real state store. */

t.setTimeout(180_000)

const KEYS = 40
const VALUE_BYTES = 2_000

/** Changes one byte of every few. */
function damage(file: string, from: number, to: number, every: number): void {
  const bytes = readFileSync(file)
  for (let at = from; at < Math.min(to, bytes.length - 400); at += every) bytes[at]! ^= 0x55
  writeFileSync(file, bytes)
}

/** Changes a byte of a value in the log. */
function damageValue(file: string, text: string): void {
  const at = readFileSync(file).indexOf(text)
  damage(file, at, at + 1, 1)
}

/** What the store does not have is in the log alone. */
async function stored(node: KvNode): Promise<void> {
  const held = await node.holdState()
  held?.close()
}

t.test(
  'the state store is begun anew, then and there, and what the log lost is missed by nobody',
  async t => {
    const dataDir = join(t.testdir(), 'data')
    const peer = `http://127.0.0.1:${await freePort()}`
    const config = configOf(
      ...['--name=n', `--data-dir=${dataDir}`, `--listen-peer-urls=${peer}`, `--initial-cluster=n=${peer}`],
      ...[`--initial-advertise-peer-urls=${peer}`, '--election-timeout=100', '--heartbeat-interval=20'],
    )
    const said: string[] = []
    const say = (_: object, text: string): void => void said.push(text)
    const logger: Logger = { debug: say, info: say, warn: say, error: say, fatal: say }
    let again = false
    const start = async (): Promise<KvNode> => {
      said.length = 0
      again = false
      const onAgain = (): void => {
        again = true
      }
      const fail = (reason: string): void => void t.fail(reason)
      const node = await createClusterNode(nodeSetup(config, logger, fail, null, UNTIMED, onAgain))
      await until(() => node.status().ready || again, 'the node')
      return node
    }
    const store = join(dataDir, 'store-0')
    const stateFiles = (pattern: RegExp): string[] =>
      readdirSync(join(store, 'state'))
        .filter(name => pattern.test(name))
        .map(name => join(store, 'state', name))

    let node = await start()
    for (let i = 0; i < KEYS; i++) await putKey(node, `key ${i}`, Buffer.alloc(VALUE_BYTES, `key ${i}`))
    await node.stop()

    for (const file of stateFiles(/^MANIFEST/)) damage(file, 0, Infinity, 1)
    writeFileSync(stateFiles(/^CURRENT$/)[0]!, 'MANIFEST-999999\n')
    node = await start()
    t.equal(await countKeys(node), KEYS, 'the log has all of it')
    t.ok(said.some(text => /The state store is damaged\. A new one is built/.test(text)))
    await until(() => !readdirSync(store).includes('state-damaged'), 'the damaged one to be removed')
    await node.stop()

    // What a start finds in LevelDB's own log goes into a table.
    await (await start()).stop()
    const tables = stateFiles(/\.ldb$/)
    t.ok(tables.length > 0)
    for (const file of tables) damage(file, 40, Infinity, 97)
    node = await start()
    await countKeys(node)
    await node.stop()
    t.ok(again || said.some(text => /is damaged/.test(text)), 'it is found')
    if (again) {
      node = await start()
      t.equal(await countKeys(node), KEYS, 'the next start begins it anew')
      await node.stop()
    }

    node = await start()
    await stored(node)
    await node.stop()
    damageValue(join(store, 'log', '0000000000000001.wal'), 'key 9key 9key 9')
    node = await start()
    t.equal(await countKeys(node), KEYS)
    t.ok(said.some(text => /already applied, so nothing is lost/.test(text)))
    await node.stop()
  },
)

interface Member {
  readonly store: string
  readonly start: (logger?: Logger) => Promise<KvNode>
}

async function memberOf(t: Test, ...flags: string[]): Promise<Member> {
  const dataDir = join(t.testdir(), 'data')
  const peer = `http://127.0.0.1:${await freePort()}`
  const config = configOf(
    ...['--name=n', `--data-dir=${dataDir}`, `--listen-peer-urls=${peer}`, `--initial-cluster=n=${peer}`],
    ...[`--initial-advertise-peer-urls=${peer}`, '--election-timeout=100', '--heartbeat-interval=20'],
    ...flags,
  )
  const start = async (logger = SILENT): Promise<KvNode> => {
    const node = await createClusterNode(nodeSetup(config, logger, reason => void t.fail(reason)))
    await until(() => node.status().ready, 'the node')
    return node
  }
  return { store: join(dataDir, 'store-0'), start }
}

t.test('no key is lost when the state store has lost its CURRENT file', async t => {
  const { store, start } = await memberOf(t)
  // The second start moves the first key into a table, and leaves the second in LevelDB's log.
  for (const key of ['first', 'second']) {
    const node = await start()
    await putKey(node, key, Buffer.from(key))
    await stored(node)
    await node.stop()
  }
  rmSync(join(store, 'state', 'CURRENT'))
  const node = await start()
  t.equal(await countKeys(node), 2)
  await node.stop()
})

t.test('a store that is marked as damaged is not set aside while a member has it open', async t => {
  const { store, start } = await memberOf(t)
  const node = await start()
  markDamaged(join(store, 'state'))
  await t.rejects(start(), { name: 'StartError', message: /^Another process uses the state store / })
  t.notOk(existsSync(join(store, 'state-damaged')))
  t.notOk(
    existsSync(join(store, 'state.lock')),
    'nothing is written, which could cost the member its reserves',
  )
  await node.stop()
})

t.test(
  'of two starts that find a damaged store, the slower does not remove what the other built',
  async t => {
    const { store, start } = await memberOf(t)
    await putAndStop(await start(), 'key')
    markDamaged(join(store, 'state'))
    // The first start stalls after it has seen that nobody uses the store.
    const { writeFile } = files
    let resume: (() => void) | undefined
    files.writeFile = async (...args) => {
      if (args[0] === join(store, 'state-rebuilt') && resume === undefined)
        await new Promise<void>(resolve => (resume = resolve))
      return writeFile(...args)
    }
    syncBuiltinESMExports()
    t.teardown(() => {
      files.writeFile = writeFile
      syncBuiltinESMExports()
    })
    const first = start()
    await until(() => resume !== undefined, 'the first start')
    const second = start()
    await t.rejects(second, { name: 'StartError', message: /^Another process uses the state store / })
    resume!()
    const starts = await Promise.allSettled([first, second])
    const nodes = starts.flatMap(each => (each.status === 'fulfilled' ? [each.value] : []))
    t.ok(existsSync(join(store, 'state', 'CURRENT')), 'the new store is in its place')
    t.same(await Promise.all(nodes.map(node => countKeys(node))), [1])
    for (const node of nodes) await node.stop()
  },
)

t.test('a damaged lock does not keep a state store from being built anew', async t => {
  const { store, start } = await memberOf(t)
  await putAndStop(await start(), 'key')
  markDamaged(join(store, 'state'))
  await (await start()).stop()
  writeFileSync(join(store, 'state.lock', 'CURRENT'), 'MANIFEST-999999\n')
  markDamaged(join(store, 'state'))
  const node = await start()
  t.equal(await countKeys(node), 1)
  await node.stop()
})

t.test('a start that was refused can be tried again in the same process', async t => {
  const { store, start } = await memberOf(t)
  await (await start()).stop()
  const [log, elsewhere] = [join(store, 'log'), join(store, 'elsewhere')]
  renameSync(log, elsewhere)
  await t.rejects(start(), { message: /has no log/ })
  rmSync(log, { recursive: true })
  renameSync(elsewhere, log)
  await t.resolves(start().then(node => node.stop()))
})

/** Until the test ends, `writeFile` finds the disk full whenever `isFull` says so. */
function fillDisk(t: Test, isFull: () => boolean): void {
  const { writeFile } = files
  const full = Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' })
  files.writeFile = (...args) => (isFull() ? Promise.reject(full) : writeFile(...args))
  syncBuiltinESMExports()
  t.teardown(() => {
    files.writeFile = writeFile
    syncBuiltinESMExports()
  })
}

t.test('on a full disk, the reserve is used to set a damaged store aside', async t => {
  const { store, start } = await memberOf(t)
  let node = await start()
  await putKey(node, 'key', Buffer.from('value'))
  await node.stop()
  markDamaged(join(store, 'state'))
  fillDisk(t, () => existsSync(join(store, 'log', 'reserve')))
  node = await start()
  t.equal(await countKeys(node), 1)
  await node.stop()
})

t.test('a disk that is full even without the reserve is reported in one sentence', async t => {
  const { store, start } = await memberOf(t)
  await (await start()).stop()
  markDamaged(join(store, 'state'))
  fillDisk(t, () => true)
  await t.rejects(start(), { name: 'StartError', message: /^The disk is full/ })
})

for (const name of ['state/CURRENT', 'log/0000000000000001.wal'])
  t.test(`an unreadable ${name} is reported in one sentence`, async t => {
    const { store, start } = await memberOf(t)
    await (await start()).stop()
    // No user can read a link to itself, not even root.
    rmSync(join(store, name))
    symlinkSync(join(store, name), join(store, name))
    await t.rejects(start(), { name: 'StartError', message: /^The files in .* cannot be used .*ELOOP/ })
  })

const problemsIn = async (store: string): Promise<readonly string[]> =>
  (await checkDirectory(join(store, '..'), '', () => undefined)).problems

/** What `kvorum recover --plan` says of the only shard, followed by its warnings. */
const recoveryOf = (store: string): Promise<readonly string[]> =>
  withRecovery({ directories: [join(store, '..')], keyFile: '', upTo: null }, ({ plan }) =>
    Promise.resolve([plan.shards[0]!.kind, ...plan.warnings]),
  )

async function putAndStop(node: KvNode, key: string): Promise<void> {
  await putKey(node, key, Buffer.from(key))
  await stored(node)
  await node.stop()
}

t.test('a log that lacks the last start is refused, however often the member is started', async t => {
  const { store, start } = await memberOf(t)
  const [log, older, newer] = [join(store, 'log'), join(store, 'older'), join(store, 'newer')]
  await putAndStop(await start(), 'first')
  cpSync(log, older, { recursive: true })
  await putAndStop(await start(), 'second')
  renameSync(log, newer)
  renameSync(older, log)
  t.match(await problemsIn(store), [/^The log is older than the state store/])
  t.match(await recoveryOf(store), ['uncertain', /The log is older than the state store/])
  const refusal = { name: 'StartError', message: /^The log is older than the state store/ }
  for (let tries = 0; tries < 2; tries++)
    await t.rejects(
      start().then(node => node.stop()),
      refusal,
    )
  rmSync(log, { recursive: true })
  renameSync(newer, log)
  t.same(await problemsIn(store), [])
  t.same(await recoveryOf(store), ['complete'])
  const node = await start()
  t.equal(await countKeys(node), 2)
  await node.stop()
})

t.test('a directory that is named twice is not said to be in use', async t => {
  const store = join(t.testdir({ 'store-0': { state: { CURRENT: '' } } }), 'store-0')
  const request = { directories: [join(store, '..'), store], keyFile: '', upTo: null }
  await t.rejects(
    withRecovery(request, () => Promise.resolve()),
    { message: /are the same directory/ },
  )
})

t.test('the only member says so if the end of its log is missing', async t => {
  const { store, start } = await memberOf(t)
  const segment = join(store, 'log', '0000000000000001.wal')
  const errors: string[] = []
  const logger: Logger = { ...SILENT, error: (_, text) => void errors.push(text) }
  await putAndStop(await start(), 'first')
  const node = await start(logger)
  await putKey(node, 'second', Buffer.from('second'))
  const older = readFileSync(segment)
  await putAndStop(node, 'third')
  t.same([...errors, ...(await problemsIn(store))], [])
  writeFileSync(segment, older)
  t.match(await problemsIn(store), [/^The end of the log is missing/])
  t.match(await recoveryOf(store), ['uncertain', /The end of the log is missing/])
  await (await start(logger)).stop()
  t.match(errors, [/^The end of the log is missing/])
})

t.test('a check finds a state store that is too old for the log, or missing', async t => {
  const { store, start } = await memberOf(t, '--snapshot-count=2', '--snapshot-catchup-entries=1')
  const [state, older] = [join(store, 'state'), join(store, 'older')]
  await putAndStop(await start(), 'first')
  cpSync(state, older, { recursive: true })
  const node = await start()
  for (let i = 0; i < KEYS; i++) {
    await putKey(node, `key ${i}`, Buffer.of(i))
    await stored(node)
  }
  await node.stop()
  t.same(await problemsIn(store), [])
  rmSync(state, { recursive: true })
  t.match(await problemsIn(store), [/^The state store is damaged: its folder is missing/])
  renameSync(older, state)
  t.match((await problemsIn(store)).join(), /The state store is older than the log: shard \d+ lacks changes/)
})

t.test('a recovery does not take a directory that was refused as an old copy for complete', async t => {
  const { store, start } = await memberOf(t)
  await putAndStop(await start(), 'first')
  rememberRefusal(join(store, '..'), REFUSAL_SENTENCES.olderDirectory)
  t.match(await recoveryOf(store), ['uncertain', /old copy/])
})
