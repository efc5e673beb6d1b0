import { statSync, writeFileSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { Folder } from '@kvorum/backup'
import { restoreSnapshot } from '@kvorum/server'
import t, { type Test } from 'tap'
import { placeLog } from '#src/node/logFolder.js'
import { run } from './configuration.js'
import { database, version } from './etcdDatabase.js'
import { running } from './harness.js'

const OPTIONS = { skip: process.platform === 'win32' && 'Windows does not sync directories' }

/** Records syncs until the test ends. The result gives the position of a path's last one; -1: it had none. */
async function watchSyncs(t: Test): Promise<(...path: string[]) => number> {
  const handle = await open(process.execPath)
  const prototype = Object.getPrototypeOf(handle) as { sync: (this: FileHandle) => Promise<void> }
  await handle.close()
  const { sync } = prototype
  const inodes: number[] = []
  prototype.sync = async function () {
    inodes.push((await this.stat()).ino)
    await sync.call(this)
  }
  t.teardown(() => void (prototype.sync = sync))
  return (...path) => inodes.lastIndexOf(statSync(join(...path)).ino)
}

t.test('the name of a new backup directory is synced', OPTIONS, async t => {
  const root = t.testdir()
  const syncOf = await watchSyncs(t)
  const unlock = await new Folder(join(root, 'a', 'backup')).lock()
  await unlock()
  for (const parent of ['.', 'a']) t.not(syncOf(root, parent), -1, parent)
  await new Folder(join(root, 'a', 'b', 'rebuilt')).writeNote('000001.json', '')
  t.not(syncOf(root, 'a', 'b'), -1, 'also of one that a repair creates')
})

t.test('a restore syncs its split keys and the name of the data directory', OPTIONS, async t => {
  const root = t.testdir()
  const [file, dataDir] = [join(root, 'file.db'), join(root, 'a', 'data')]
  writeFileSync(file, database({ key: [version(2, 1)], meta: [] }))
  const { config } = run([`--data-dir=${dataDir}`])
  const syncOf = await watchSyncs(t)
  await restoreSnapshot({ file, config, splitKeys: ['m'], skipHashCheck: false, bumpRevision: 0 })
  for (const parent of ['.', 'a']) t.not(syncOf(root, parent), -1, parent)
  const splits = syncOf(dataDir, 'store-0', 'splits.json')
  t.not(splits, -1, 'splits.json')
  t.ok(splits >= 0 && syncOf(dataDir, 'store-0') > splits, 'and then its name')
})

t.test('a start syncs the name of every directory that it creates', OPTIONS, async t => {
  const root = t.testdir({ data: {}, wal: {} })
  const syncOf = await watchSyncs(t)
  await using _ = await running([`--data-dir=${join(root, 'data', 'a', 'b', 'c')}`])
  await placeLog(join(root, 'store-0'), join(root, 'wal', 'a', 'b', 'c'))
  for (const top of ['data', 'wal'])
    for (const parent of ['.', 'a', 'a/b']) t.not(syncOf(root, top, parent), -1, join(top, parent))
})
