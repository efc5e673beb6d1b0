import { randomBytes } from 'node:crypto'
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { BackupError, Spread } from '@kvorum/backup'

const CODE = { data: 4, parity: 2 }
const NAME = 'a.db'

interface Rig {
  readonly paths: readonly string[]
  readonly bytes: Buffer
  readonly read: (paths?: readonly string[]) => Promise<Buffer>
}

/** A file over six directories; its length is no multiple of anything. */
async function spreadFile(t: Test, length: number): Promise<Rig> {
  const folder = t.testdir()
  const paths = Array.from({ length: 6 }, (_, index) => join(folder, String(index + 1)))
  const bytes = randomBytes(length)
  const file = await new Spread(paths, CODE, failing(t)).create(NAME)
  for (let at = 0; at < length; at += 50_001) await file.write(bytes.subarray(at, at + 50_001))
  await file.finish()
  const read = async (from: readonly string[] = paths): Promise<Buffer> => {
    const stored = await new Spread(from, null, failing(t)).open(NAME)
    t.equal(stored.size, length)
    const parts: Buffer[] = []
    try {
      for (let at = 0; at < length; at += 77_777) parts.push(await stored.read(at, 77_777))
    } finally {
      await stored.close()
    }
    return Buffer.concat(parts)
  }
  return { paths, bytes, read }
}

const failing =
  (t: Test) =>
  (problem: string): void => {
    t.fail(problem)
  }

const share = (path: string): string => join(path, `${NAME}.share`)

function damage(path: string, at: number): void {
  const file = openSync(share(path), 'r+')
  writeSync(file, Buffer.from('damaged'), 0, 7, at)
  closeSync(file)
}

t.test('any four of six directories have the file', async t => {
  for (const length of [0, 1, 5, 262_144, 1_000_003]) {
    const { paths, bytes, read } = await spreadFile(t, length)
    t.ok((await read()).equals(bytes), `${length} bytes`)
    t.ok((await read(paths.slice(2))).equals(bytes), 'without the first two')
    t.ok((await read([5, 0, 3, 1].map(index => paths[index]!))).equals(bytes), 'in another order')
    if (length > 0) await t.rejects(read(paths.slice(3)), /needed/)
  }
})

t.test('damage is found, named and made good', async t => {
  const { paths, bytes, read } = await spreadFile(t, 1_000_003)
  const before = readFileSync(share(paths[0]!))
  damage(paths[0]!, 70_000)
  damage(paths[4]!, 140_000)
  t.ok((await read()).equals(bytes), 'it is read around the damage')
  rmSync(paths[4]!, { recursive: true })
  mkdirSync(paths[4]!)
  const place = new Spread(paths, null, failing(t))
  t.strictSame(await place.examine(NAME, false), [
    `${share(paths[0]!)} is damaged.`,
    `${share(paths[4]!)} is missing, cut short or unreadable.`,
  ])
  await place.examine(NAME, true)
  t.strictSame(await place.examine(NAME, false), [])
  t.ok(readFileSync(share(paths[0]!)).equals(before), 'as it was')
  t.ok((await read([0, 4, 1, 2].map(index => paths[index]!))).equals(bytes))
})

t.test('a directory that fails is left out while the others are enough', async t => {
  const folder = t.testdir()
  const paths = Array.from({ length: 6 }, (_, index) => join(folder, String(index + 1)))
  for (const path of paths.slice(0, 2)) writeFileSync(path, 'no directory')
  const problems: string[] = []
  const place = new Spread(paths, CODE, problem => problems.push(problem))
  const file = await place.create(NAME)
  await file.write(Buffer.from('kept'))
  await file.finish()
  t.equal(problems.length, 2)
  t.match(problems[0], join(folder, '1'))
  const stored = await place.open(NAME)
  t.equal(String(await stored.read(0, 10)), 'kept')
  await stored.close()
  rmSync(paths[2]!, { recursive: true })
  writeFileSync(paths[2]!, 'no directory')
  await t.rejects(
    place.create(NAME),
    new BackupError('Only 3 of 6 shares can be written, and 4 are needed to restore the backup.'),
  )
})

t.test('the numbers of directories and shares have to fit', async t => {
  t.throws(() => new Spread(['a', 'b'], CODE, failing(t)), /4 and 2 shares need 6 directories/)
  t.throws(() => new Spread(['a', './a/'], null, failing(t)), /given twice/)
})

t.test('a share is rebuilt in its own directory, also if that lies inside another one', async t => {
  const outer = t.testdir()
  const paths = [outer, join(outer, 'usb'), join(outer, 'nas')]
  const place = new Spread(paths, { data: 2, parity: 1 }, failing(t))
  const file = await place.create(NAME)
  await file.write(randomBytes(1000))
  await file.finish()
  const shares = (): Buffer[] => paths.map(path => readFileSync(share(path)))
  const before = shares()
  damage(paths[1]!, 100)
  await place.examine(NAME, true)
  t.strictSame(shares(), before)
  rmSync(share(outer))
  await place.examine(NAME, true)
  t.strictSame(shares(), before)
})

t.test('a repair that fails leaves no unfinished files', async t => {
  const { paths } = await spreadFile(t, 1000)
  const lost = paths.slice(0, 3)
  for (const path of lost) rmSync(share(path))
  await t.rejects(new Spread(paths, null, failing(t)).examine(NAME, true), /4 intact shares are needed/)
  t.strictSame(
    lost.flatMap(path => readdirSync(path)),
    [],
  )
})

t.test('a directory that is given again through a link is named, and is not taken for a lock', async t => {
  const root = t.testdir({ a: {} })
  symlinkSync('a', join(root, 'link'))
  const paths = ['a', 'b', 'link'].map(name => join(root, name, 'member'))
  const place = new Spread(paths, { data: 2, parity: 1 }, failing(t))
  const same = new BackupError(`${paths[0]} and ${paths[2]} are the same directory.`)
  await t.rejects(place.lock(), same)
  await t.rejects(place.examineNotes(true), same)
})

t.test(
  'a directory that fails in the middle is left out, also if nothing can be removed from it',
  async t => {
    const root = t.testdir()
    const paths = ['a', 'b', 'c'].map(name => join(root, name))
    const problems: string[] = []
    const place = new Spread(paths, { data: 2, parity: 1 }, problem => problems.push(problem))
    const file = await place.create(NAME)
    await file.write(Buffer.from('kept'))
    rmSync(paths[0]!, { recursive: true })
    writeFileSync(paths[0]!, 'no directory')
    await file.finish()
    t.strictSame(problems, [`${share(paths[0]!)} cannot be written: it is not a directory.`])
    const stored = await place.open(NAME)
    t.equal(String(await stored.read(0, 10)), 'kept')
    await stored.close()
  },
)
