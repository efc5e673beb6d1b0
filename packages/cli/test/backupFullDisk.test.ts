import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { run } from '#src/run.js'
import { backUp, FILE_BYTES } from './backingUp.js'
import { record } from './fakes.js'

const filesIn = (path: string): string[] => readdirSync(path).filter(name => /-(full|changes)\./.test(name))

/** From now on, these directories share a disk with so many bytes free. */
async function limit(t: Test, paths: readonly string[], free: number, code = 'ENOSPC'): Promise<void> {
  const used = (): number =>
    paths
      .flatMap(path => readdirSync(path).map(name => statSync(join(path, name), { throwIfNoEntry: false })))
      .reduce((sum, file) => sum + (file?.size ?? 0), 0)
  const size = used() + free
  const handle = await open(new URL(import.meta.url))
  await handle.close()
  t.capture(
    Object.getPrototypeOf(handle) as FileHandle,
    'writeFile',
    async function (this: FileHandle, data) {
      const bytes = Buffer.from(data as Uint8Array)
      const fitting = bytes.subarray(0, Math.max(0, size - used()))
      writeFileSync(this.fd, fitting)
      if (fitting.length < bytes.length) throw Object.assign(new Error(code), { code })
    },
  )
}

/** Two full files, and changes after the second. */
async function twoChains(...argv: string[]): Promise<void> {
  await backUp(0, 1, ...argv)
  await backUp(0, 2, ...argv, '--full')
  await backUp(2, 3, ...argv)
}

const BOTH = ['000001-full.db', '000002-full.db', '000003-changes.db']

t.test('on a full disk, expired files make room for the backup', async t => {
  for (const free of [0, FILE_BYTES / 2])
    await t.test(`${free} bytes free`, async t => {
      const path = t.testdir()
      await twoChains(path)
      await backUp(0, 4, path, '--full')
      await limit(t, [path], free)
      t.match(await backUp(4, 5, path, '--keep=0s'), {
        status: 0,
        said: /disk is full.*up to 000003-changes.db/,
      })
      t.strictSame(filesIn(path), ['000004-full.db', '000005-changes.db'])
    })
})

t.test('they also do with --parity', async t => {
  const root = t.testdir()
  const paths = ['a', 'b', 'c'].map(name => join(root, name))
  await twoChains(...paths, '--parity=1')
  await limit(t, paths, FILE_BYTES / 10)
  t.match(await backUp(3, 4, ...paths, '--parity=1', '--keep=0s'), { status: 0 })
  for (const path of paths)
    t.strictSame(filesIn(path), [
      '000002-full.db.share',
      '000003-changes.db.share',
      '000004-changes.db.share',
    ])
})

t.test('files that have not expired stay, and the file that did not fit is removed', async t => {
  const path = t.testdir()
  await twoChains(path)
  await limit(t, [path], FILE_BYTES / 2)
  for (const keep of [[], ['--keep=30d']]) {
    t.match(await backUp(3, 4, path, ...keep), { status: 1, said: /disk is full/ })
    t.strictSame(filesIn(path), BOTH)
  }
})

t.test('expired files stay if the newer ones are damaged', async t => {
  const path = t.testdir()
  await twoChains(path)
  const damaged = readFileSync(join(path, '000002-full.db'))
  damaged[5]! ^= 1
  writeFileSync(join(path, '000002-full.db'), damaged)
  await limit(t, [path], FILE_BYTES / 2)
  t.match(await backUp(3, 4, path, '--keep=0s'), { status: 1, said: /000002-full.db is damaged/ })
  t.strictSame(filesIn(path), BOTH)
})

t.test('no other failure deletes anything', async t => {
  const path = t.testdir()
  await twoChains(path)
  t.equal(await run(record().io, ['backup', path, '--keep=0s']), 1, 'the member sends nothing')
  await limit(t, [path], FILE_BYTES / 2, 'EIO')
  t.match(await backUp(3, 4, path, '--keep=0s'), { status: 1, said: /EIO/ })
  t.strictSame(filesIn(path), [...BOTH, '000004-changes.db.part'])
})
