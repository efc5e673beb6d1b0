import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { createClusterNode, SILENT, startServer, type CreateNode } from '@kvorum/server'
import { LevelEngine } from '@kvorum/storage'
import { placeLog } from '#src/node/logFolder.js'
import { markUnfinished, tendStrays } from '#src/node/logStrays.js'
import { configOf } from './harness.js'

const flagsOf = (data: string, ...more: string[]): string[] => [
  `--data-dir=${data}`,
  '--listen-client-urls=http://127.0.0.1:0',
  '--listen-peer-urls=http://127.0.0.1:0',
  '--initial-advertise-peer-urls=http://127.0.0.1:1',
  ...more,
]

const foldersIn = (path: string): string[] =>
  readdirSync(path, { withFileTypes: true })
    .flatMap(entry => (entry.isFile() ? [] : [entry.name]))
    .sort()

async function startAndStop(...argv: string[]): Promise<void> {
  const createNode: CreateNode = setup => createClusterNode(setup)
  const fatal = (reason: string): void => void t.fail(reason)
  const server = await startServer(configOf(...argv), { createNode, logger: SILENT, fatal, again: fatal })
  await server.stop()
}

t.test('the log of a server is where --wal-dir says, also at later starts without it', async t => {
  const [data, wal] = [join(t.testdir(), 'data'), join(t.testdirName, 'disk', 'wal')]
  await startAndStop(...flagsOf(data, `--wal-dir=${wal}`))
  const folder = realpathSync(join(data, 'store-0', 'log'))
  t.equal(dirname(folder), realpathSync(wal))
  const files = readdirSync(folder)
  t.ok(files.length > 0, 'it is in use')
  await startAndStop(...flagsOf(data))
  await startAndStop(...flagsOf(data, `--wal-dir=${wal}`))
  t.equal(realpathSync(join(data, 'store-0', 'log')), folder)
  renameSync(wal, `${wal}-elsewhere`)
  await t.rejects(startAndStop(...flagsOf(data)), {
    message: /^The log of this member is in .*is the disk mounted\?$/,
  })
})

t.test('a log that is in the data directory is moved, and stays whole when that is cut off', async t => {
  const [data, wal] = [join(t.testdir(), 'data'), join(t.testdirName, 'wal')]
  const log = join(data, 'store-0', 'log')
  await startAndStop(...flagsOf(data))
  const before = readdirSync(log).filter(name => name.endsWith('.log') || name.endsWith('.wal'))
  // As after the first of its two steps.
  renameSync(log, `${log}-before`)
  symlinkSync('/nowhere', `${log}-moved`)
  await startAndStop(...flagsOf(data, `--wal-dir=${wal}`))
  t.equal(dirname(realpathSync(log)), realpathSync(wal))
  t.strictSame(foldersIn(dirname(log)), ['log', 'state'])
  for (const name of before) t.ok(existsSync(join(log, name)), name)
  t.notOk(existsSync(`${realpathSync(log)}.unfinished`))
  // As after the second.
  mkdirSync(`${log}-before`)
  await startAndStop(...flagsOf(data))
  t.strictSame(foldersIn(dirname(log)), ['log', 'state'])
})

t.test('a move that was cut off loses nothing when an older release is started after it', async t => {
  const data = join(t.testdir(), 'data')
  const log = join(data, 'store-0', 'log')
  await startAndStop(...flagsOf(data))
  const before = readdirSync(log)
  renameSync(log, `${log}-before`)
  // That release finds no log, makes its folder, and ends.
  mkdirSync(log)
  await startAndStop(...flagsOf(data))
  for (const name of before) t.ok(existsSync(join(log, name)), name)
  mkdirSync(`${log}-before`)
  await t.rejects(startAndStop(...flagsOf(data)), { message: /^This member has two logs, / })
})

t.test('a second start does not undo a move that is under way', async t => {
  const store = t.testdir({ 'log-before': {}, wal: {} })
  symlinkSync(join(store, 'wal'), join(store, 'log-moved'), 'junction')
  const engine = await LevelEngine.open(join(store, 'state'))
  await t.rejects(placeLog(store, ''), { name: 'StartError', message: /^Another process uses / })
  t.strictSame(foldersIn(store), ['log-before', 'log-moved', 'state', 'wal'])
  await engine.close()
})

t.test('the old place of a log is kept until the new one has been seen', async t => {
  const store = join(t.testdir(), 'store-0')
  const log = join(store, 'log')
  mkdirSync(`${log}-before`, { recursive: true })
  symlinkSync(join(t.testdirName, 'unmounted'), log)
  await t.rejects(placeLog(store, ''), { message: /is the disk mounted\?$/ })
  t.ok(existsSync(`${log}-before`))
})

t.test('a copy of a data directory does not get the log of the original', async t => {
  const folder = t.testdir()
  const [store, copy] = ['a', 'b'].map(name => join(folder, name, 'store-0')) as [string, string]
  await placeLog(store, join(folder, 'wal'))
  const log = realpathSync(join(store, 'log'))
  const place = (path: string): string =>
    execFileSync(process.execPath, [
      '--input-type=module',
      '-e',
      `import { placeLog } from ${JSON.stringify(import.meta.resolve('#src/node/logFolder.js'))}
       await placeLog(${JSON.stringify(path)}, '').catch(error => console.log(error.message))
       process.exit()`,
    ]).toString()
  t.match(place(store), /^Another process uses the log in /)
  // Nobody else may have the lock of this process.
  rmSync(`${log}.lock`, { recursive: true })
  cpSync(dirname(store), dirname(copy), { recursive: true, verbatimSymlinks: true })
  t.match(place(copy), /^The log in .* belongs to .*a.store-0, and .*b.store-0 is a copy of that directory: /)
  t.equal(place(store), '', 'the original keeps it')
  symlinkSync(dirname(store), join(folder, 'mounted'))
  t.equal(place(join(folder, 'mounted', 'store-0')), '', 'also by another name')
  rmSync(dirname(store), { recursive: true })
  t.equal(place(copy), '', 'a data directory that was moved keeps its log')
})

t.test('several members share a wal directory, and none has the folder of another', async t => {
  const folder = t.testdir()
  const wal = join(folder, 'wal')
  const stores = ['a', 'b'].map(name => join(folder, name, 'store-0'))
  for (const store of stores) await placeLog(store, wal)
  const [one, other] = stores.map(store => realpathSync(join(store, 'log')))
  t.not(one, other)
  mkdirSync(join(folder, 'new'))
  await t.rejects(placeLog(stores[0]!, join(folder, 'new')), {
    message: /not in .*new: start with --wal-dir=.*wal\.$/,
  })
  writeFileSync(join(folder, 'file'), '')
  await t.rejects(placeLog(join(folder, 'c', 'store-0'), join(folder, 'file')), {
    message: /^The log cannot be kept in .*file \(EEXIST\); see --wal-dir\.$/,
  })
})

t.test('a log to which nothing leads is told of; a copy that was never finished is removed', async t => {
  const folder = t.testdir()
  const wal = join(folder, 'wal')
  const stores = ['a', 'b', 'c'].map(name => join(folder, name, 'store-0'))
  for (const store of stores) await placeLog(store, wal)
  const [own, other, wiped] = stores.map(store => realpathSync(join(store, 'log')))
  rmSync(stores[2]!, { recursive: true })
  const copy = join(realpathSync(wal), 'log-copied')
  mkdirSync(copy)
  writeFileSync(join(copy, 'part'), '')
  await markUnfinished(copy)
  const said: object[] = []
  const say = (facts: object): void => void said.push(facts)
  const logger = { ...SILENT, info: say, warn: say }
  await tendStrays(join(stores[0]!, 'log'), logger)
  t.strictSame(said, [
    { folder: copy },
    { folder: wiped, lastUsedBy: join(realpathSync(folder), 'c', 'store-0') },
  ])
  t.strictSame(
    readdirSync(wal).filter(name => name.startsWith('log-copied')),
    [],
  )
  for (const path of [own, other, wiped]) t.ok(existsSync(path!), String(path))
})

t.test('a copy that is being made is left alone', async t => {
  const folder = t.testdir()
  const [store, wal] = [join(folder, 'a', 'store-0'), join(folder, 'wal')]
  await placeLog(store, wal)
  const copy = join(realpathSync(wal), 'log-copied')
  mkdirSync(copy)
  const lock = await LevelEngine.open(`${copy}.lock`)
  await markUnfinished(copy)
  await tendStrays(join(store, 'log'), SILENT)
  t.ok(existsSync(copy))
  await lock.close()
  await tendStrays(join(store, 'log'), SILENT)
  t.notOk(existsSync(copy))
})

t.test('damage to the lock of a log does not stop a start', async t => {
  const root = realpathSync(t.testdir({ 'store-0': {}, wal: { 'log-a': {}, 'log-a.lock': { CURRENT: '' } } }))
  symlinkSync(join(root, 'wal', 'log-a'), join(root, 'store-0', 'log'), 'junction')
  await t.resolves(placeLog(join(root, 'store-0'), ''))
  await t.rejects(LevelEngine.open(join(root, 'wal', 'log-a.lock')), { code: 'locked' })
})
