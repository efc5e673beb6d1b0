import { createHash } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { Folder, takePiece } from '@kvorum/backup'
import { ok } from '@kvorum/model'
import { SILENT } from '@kvorum/server'
import { Snapshots } from '#src/snapshot/snapshots.js'
import { running, until } from './harness.js'

const DATA = Buffer.alloc(4096)
const ABOUT = { revision: 1, whole: true, fingerprints: { since: '', revision: '' } }

async function addOldFile(path: string): Promise<void> {
  const content = Buffer.concat([DATA, createHash('sha256').update(DATA).digest()])
  await takePiece({
    ...{ place: new Folder(path), full: true, disguise: null, now: () => 1, warn: () => {} },
    fetch: async () => ({
      ...{ ...ABOUT, cluster: 'cafe', file: '', since: 0, bytes: content.length, times: [] },
      blobs: Readable.from([content]),
      close: async () => {},
    }),
  })
}

/** The files after a member's first attempt. It finds two that have expired; while the first is there, data cannot be written. */
async function afterAttempt(t: Test, code: string): Promise<string[]> {
  const directory = t.testdir()
  const path = join(directory, 'a')
  await addOldFile(path)
  await addOldFile(path)
  const files = (): string[] => readdirSync(path).filter(name => name.includes('.db'))
  const made = { ...ABOUT, oldest: 0, bytes: DATA.length, read: async () => DATA, close: async () => {} }
  t.capture(Snapshots.prototype, 'make', async () => ok(made))
  const handle = await open(new URL(import.meta.url))
  await handle.close()
  t.capture(
    Object.getPrototypeOf(handle) as FileHandle,
    'writeFile',
    async function (this: FileHandle, data) {
      const bytes = Buffer.from(data as Uint8Array)
      if (bytes.equals(DATA) && files().includes('000001-full.db'))
        throw Object.assign(new Error(code), { code })
      await this.write(bytes)
    },
  )
  const seen: string[][] = []
  const log = (_: object, message: string): void => {
    if (/^(Backup made|The backup failed)/.test(message)) seen.push(files())
  }
  const flags = ['--name=a', `--backup-dirs=${directory}`, '--backup-interval=1s', '--backup-keep=1d']
  await using _rig = await running(flags, { logger: { ...SILENT, info: log, warn: log } })
  await until(() => seen.length > 0, 'an attempt')
  return seen[0]!
}

t.test('a member deletes expired files when its backup does not fit', async t => {
  t.strictSame(await afterAttempt(t, 'ENOSPC'), ['000002-full.db', '000003-full.db'])
})

t.test('after another failure it deletes only the file that it could not finish', async t => {
  t.strictSame(await afterAttempt(t, 'EIO'), ['000001-full.db', '000002-full.db'])
})
