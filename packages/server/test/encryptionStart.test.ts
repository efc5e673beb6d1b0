import { randomBytes } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import type { KvNode } from '@kvorum/model'
import { createClusterNode, nodeSetup, SILENT } from '@kvorum/server'
import { EngineError, LevelEngine, markDamaged } from '@kvorum/storage'
import { previewServer } from '#src/checkConfig.js'
import { DataKeys } from '#src/encryption/dataKeys.js'
import { passingCipher } from '#src/encryption/passingCipher.js'
import { finishEncrypting, StoreEncryption } from '#src/encryption/storeEncryption.js'
import { isDamage, statePlaces } from '#src/node/stateStore.js'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'
import { countKeys, putKey } from './memberCalls.js'

t.setTimeout(180_000)

interface Member {
  readonly store: string
  readonly keyFile: string
  readonly start: (options?: { readonly plain: boolean }) => Promise<KvNode>
}

async function memberOf(t: Test): Promise<Member> {
  const folder = t.testdir({ key: randomBytes(32).toString('hex') })
  const [dataDir, keyFile] = [join(folder, 'data'), join(folder, 'key')]
  const peer = `http://127.0.0.1:${await freePort()}`
  const flags = [
    '--name=n',
    `--data-dir=${dataDir}`,
    `--listen-peer-urls=${peer}`,
    `--initial-cluster=n=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    '--election-timeout=100',
    '--heartbeat-interval=20',
  ]
  const start: Member['start'] = async options => {
    const config = configOf(
      ...flags,
      ...(options?.plain === true ? [] : [`--encryption-key-file=${keyFile}`]),
    )
    const node = await createClusterNode(nodeSetup(config, SILENT, reason => void t.fail(reason)))
    await until(() => node.status().ready, 'the node')
    return node
  }
  return { store: join(dataDir, 'store-0'), keyFile, start }
}

async function writeAndStop(node: KvNode): Promise<void> {
  await putKey(node, 'customer', Buffer.from('Ada Lovelace'))
  await node.stop()
}

async function countAndStop(node: KvNode): Promise<number | string> {
  const count = await countKeys(node)
  await node.stop()
  return count
}

t.test('a second start leaves the data keys of a running member alone', async t => {
  const { store, start } = await memberOf(t)
  const node = await start()
  const kept = (): string => readFileSync(join(store, 'encryption-keys.json'), 'utf8')
  const before = kept()
  await t.rejects(start(), { name: 'StartError' })
  t.equal(kept(), before)
  await node.stop()
})

t.test('a start that was overtaken by another does not overwrite its data key', async t => {
  const { store, keyFile, start } = await memberOf(t)
  const slow = await DataKeys.open(store, keyFile, SILENT)
  await writeAndStop(await start())
  await t.rejects(slow.save(), { name: 'StartError', message: /Another process/ })
  slow.close()
  t.equal(await countAndStop(await start()), 1)
})

t.test('data keys that were missing at one start can be put back', async t => {
  const { store, start } = await memberOf(t)
  await writeAndStop(await start())
  const copy = join(store, 'encryption-keys-copy.json')
  const saved = readFileSync(copy)
  for (const file of [copy, join(store, 'encryption-keys.json')]) rmSync(file)
  await t.rejects(start(), { name: 'StartError' })
  writeFileSync(copy, saved)
  t.equal(await countAndStop(await start()), 1)
})

const readableIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))
    .filter(file => readFileSync(file).includes('Lovelace'))

t.test('the readable store is removed though the start that encrypted it was cut off', async t => {
  const { store, start } = await memberOf(t)
  await writeAndStop(await start())
  mkdirSync(join(store, 'state-removed'))
  writeFileSync(join(store, 'state-removed', '000003.log'), 'Ada Lovelace')
  t.equal(await countAndStop(await start()), 1)
  t.same(readableIn(store), [])
})

t.test('the log is encrypted though the state store has to be built anew', async t => {
  const { store, start } = await memberOf(t)
  await writeAndStop(await start({ plain: true }))
  rmSync(join(store, 'state'), { recursive: true })
  t.equal(await countAndStop(await start()), 1)
  t.same(readableIn(store), [])
})

t.test('a log with damage that the start can mend is encrypted too', async t => {
  const { store, start } = await memberOf(t)
  const node = await start({ plain: true })
  for (const key of ['damaged', 'second', 'third']) await putKey(node, key, Buffer.from('Ada Lovelace'))
  // This waits until the state store has all three.
  const held = await node.holdState()
  held?.close()
  await node.stop()
  const segment = join(store, 'log', '0000000000000001.wal')
  const bytes = readFileSync(segment)
  writeFileSync(segment, bytes.with(bytes.indexOf('damaged'), 0))
  t.equal(await countAndStop(await start()), 3)
  t.same(readableIn(store), [])
  t.equal(await countAndStop(await start()), 3)
})

t.test('the log is encrypted though an earlier start ended after it saved its keys', async t => {
  const { store, keyFile, start } = await memberOf(t)
  await writeAndStop(await start({ plain: true }))
  rmSync(join(store, 'state'), { recursive: true })
  const keys = await DataKeys.open(store, keyFile, SILENT)
  await keys.save()
  keys.close()
  t.equal(await countAndStop(await start()), 1)
  t.same(readableIn(store), [])
})

t.test('damage that is found while the store is encrypted is reported as damage', async t => {
  const places = statePlaces(t.testdir())
  const written = await LevelEngine.open(places.state)
  const rows = Array.from({ length: 2000 }, (_, at) => ({
    key: Buffer.from(`k${at}`),
    value: randomBytes(500),
  }))
  await written.batch(rows, { sync: true })
  await written.close()
  // Opening it turns its journal into a table.
  await (await LevelEngine.open(places.state)).close()
  const table = join(
    places.state,
    readdirSync(places.state).find(name => name.endsWith('.ldb'))!,
  )
  writeFileSync(table, readFileSync(table).fill(0xff, 300_000, 320_000))
  const prepare = { isFirst: true, saveKeys: async () => undefined, encryptLog: async () => undefined }
  const level = await LevelEngine.open(places.state)
  const encryption = new StoreEncryption(places, passingCipher(), {}, SILENT, prepare)
  const error = await encryption.over(level).catch((thrown: unknown) => thrown)
  await level.close()
  t.ok(error instanceof EngineError && isDamage(error), String(error))
})

/** Starts the member twice, with a write each time. Returns its data keys as the first start saved them. */
async function olderKeysOf({ store, start }: Member): Promise<Buffer> {
  await writeAndStop(await start())
  const older = readFileSync(join(store, 'encryption-keys.json'))
  const node = await start()
  await putKey(node, 'second', Buffer.from('Charles Babbage'))
  const held = await node.holdState()
  held?.close()
  await node.stop()
  return older
}

t.test('the newer of the two files of data keys is used', async t => {
  const member = await memberOf(t)
  writeFileSync(join(member.store, 'encryption-keys.json'), await olderKeysOf(member))
  t.equal(await countAndStop(await member.start()), 2)
})

t.test('one readable file of data keys is enough', async t => {
  const { store, keyFile, start } = await memberOf(t)
  await writeAndStop(await start())
  // No user can read a link to itself, not even root.
  const breakFile = (name: string): void => {
    rmSync(join(store, name))
    symlinkSync(name, join(store, name))
  }
  breakFile('encryption-keys.json')
  t.equal(await countAndStop(await start()), 1)
  for (const name of ['encryption-keys.json', 'encryption-keys-copy.json']) breakFile(name)
  await t.rejects(DataKeys.open(store, keyFile, SILENT), { name: 'StartError', message: /ELOOP/ })
})

t.test('a start with outdated data keys changes neither them nor the state store', async t => {
  const member = await memberOf(t)
  const older = await olderKeysOf(member)
  const files = ['encryption-keys.json', 'encryption-keys-copy.json'].map(name => join(member.store, name))
  const newer = readFileSync(files[0]!)
  for (const file of files) writeFileSync(file, older)
  await t.rejects(member.start(), { name: 'StartError', message: /keys that do not belong/ })
  t.ok(readFileSync(files[0]!).equals(older))
  t.notOk(existsSync(join(member.store, 'state-damaged')))
  writeFileSync(files[1]!, newer)
  t.equal(await countAndStop(await member.start()), 2)
})

/** What a start leaves if it is cut off while it copies the rows. */
async function leaveUnfinishedCopy(store: string): Promise<string> {
  const copy = join(store, 'state-encrypting')
  const engine = await LevelEngine.open(copy)
  await engine.batch([{ key: Buffer.from('some'), value: Buffer.from('rows') }], { sync: true })
  await engine.close()
  return copy
}

t.test('an unfinished encrypted copy never takes the place of the state store', async t => {
  const places = statePlaces(t.testdir())
  await leaveUnfinishedCopy(t.testdirName)
  await finishEncrypting(places)
  t.notOk(existsSync(places.state))
})

t.test('an unfinished encrypted copy is removed by the next start', async t => {
  const { store, start } = await memberOf(t)
  await writeAndStop(await start({ plain: true }))
  const copy = await leaveUnfinishedCopy(store)
  t.equal(await countAndStop(await start({ plain: true })), 1)
  t.notOk(existsSync(copy), 'without encryption')
  await leaveUnfinishedCopy(store)
  markDamaged(join(store, 'state'))
  t.equal(await countAndStop(await start()), 1)
  t.notOk(existsSync(copy), 'when the store is rebuilt')
})

t.test('a finished encrypted copy is used even if another start has made an empty state folder', async t => {
  const { store, start } = await memberOf(t)
  await writeAndStop(await start())
  const places = statePlaces(store)
  renameSync(places.state, join(store, 'state-encrypting'))
  for (const folder of [places.removed, places.state]) mkdirSync(folder)
  await finishEncrypting(places)
  t.ok(existsSync(join(places.state, 'CURRENT')))
  t.equal(await countAndStop(await start()), 1)
})

t.test('check-config finds a missing or wrong key', async t => {
  const { store, keyFile, start } = await memberOf(t)
  const check = (...flags: string[]) => previewServer(configOf(`--data-dir=${dirname(store)}`, ...flags))
  const withKey = `--encryption-key-file=${keyFile}`
  await writeAndStop(await start({ plain: true }))
  t.match([await check(), await check(withKey)], [{ ok: true }, { ok: true }])
  await writeAndStop(await start())
  t.match(await check(withKey), { ok: true })
  t.match(await check(), { ok: false, reason: /is encrypted: .* --encryption-key-file/ })
  writeFileSync(keyFile, randomBytes(32).toString('hex'))
  t.match(await check(withKey), { ok: false, reason: /does not have the key/ })
})
