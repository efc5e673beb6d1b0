import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import type { Stats } from 'node:fs'
import files, { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { ClassicLevel } from 'classic-level'
import t, { type Test } from 'tap'
import type { StoreWrite } from '@kvorum/model'
import { LevelEngine } from '@kvorum/storage'
import { chance, pick } from './rig.js'

/**
 * LevelDB itself, with its files as a power cut may leave them: of what was not synced any pages are gone. A store then holds
 * all batches up to some moment, at least to the last sync, and nothing of any later one.
 */
// What was synced is noted here, so the files may lie in memory, where that takes no time.
const memory = '/dev/shm'
const directory = mkdtempSync(join(existsSync(memory) ? memory : tmpdir(), 'kvorum-power-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

/** The least that LevelDB takes: it changes logs every few batches. */
const options = { writeBufferBytes: 64 * 1024 }
const PAGE_BYTES = 4096
const SECTOR_BYTES = 512

const isLog = (name: string): boolean => name.endsWith('.log')
const rowKey = (batch: number): Buffer => Buffer.from(`row ${String(batch).padStart(6, '0')}`)
const LAST = Buffer.from('last')

const numberedBatch = (batch: number, random: () => number): StoreWrite[] => [
  { key: rowKey(batch), value: Buffer.alloc(1 + pick(random, 6_000), batch) },
  { key: LAST, value: Buffer.from(`${batch}`) },
]

/**
 * Copies the files as they were at one moment. LevelDB's thread keeps running, but only appends, so the copy is repeated until
 * no name or size has changed. Otherwise it could have half a table, and a later manifest that lists the whole.
 */
function copyStore(from: string, to: string): void {
  const withSize = (name: string): string =>
    `${name} ${statSync(join(from, name), { throwIfNoEntry: false })?.size}`
  const seen = (): string => readdirSync(from).sort().map(withSize).join()
  for (;;) {
    const before = seen()
    rmSync(to, { recursive: true, force: true })
    mkdirSync(to)
    try {
      for (const name of readdirSync(from))
        if (name !== 'LOCK') copyFileSync(join(from, name), join(to, name))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      continue
    }
    if (seen() === before) return
  }
}

/** How long every log was when it was last synced. */
class Synced {
  readonly #lengths = new Map<string, number>()
  readonly #store: string

  constructor(store: string) {
    this.#store = store
  }

  /** A synced batch of LevelDB syncs the log that it went to. */
  noteNewest(): void {
    const newest = readdirSync(this.#store).filter(isLog).sort().at(-1)!
    this.#lengths.set(newest, statSync(join(this.#store, newest)).size)
  }

  /** Every other sync is one of the engine's own: from now on they are noted. */
  async watch(t: Test): Promise<void> {
    const handle = await open(join(this.#store, 'CURRENT'))
    const handles = Object.getPrototypeOf(handle) as FileHandle
    await handle.close()
    const sync = Reflect.get(handles, 'sync') as (this: FileHandle) => Promise<void>
    const note = ({ ino, size }: Stats): void => {
      for (const name of readdirSync(this.#store).filter(isLog))
        if (statSync(join(this.#store, name), { throwIfNoEntry: false })?.ino === ino)
          this.#lengths.set(name, size)
    }
    handles.sync = async function (this: FileHandle): Promise<void> {
      const before = await this.stat()
      await sync.call(this)
      note(before)
    }
    t.teardown(() => {
      handles.sync = sync
    })
  }

  /** Takes away of each log in `copy` what the disk may have lost. */
  cut(copy: string, random: () => number): void {
    for (const name of readdirSync(copy).filter(isLog)) {
      const path = join(copy, name)
      writeFileSync(path, lose(readFileSync(path), this.#lengths.get(name) ?? 0, random))
    }
  }
}

function lose(bytes: Buffer, synced: number, random: () => number): Buffer {
  const dice = random()
  if (dice < 0.2) return bytes
  if (dice < 0.35) return bytes.subarray(0, synced)
  if (dice < 0.5) return bytes.subarray(0, synced + pick(random, bytes.length - synced + 1))
  // Pages are written in any order, and those that were not are empty.
  for (let at = synced - (synced % PAGE_BYTES); at < bytes.length; at += PAGE_BYTES)
    if (random() < 0.3) bytes.fill(0, Math.max(at, synced), Math.min(at + PAGE_BYTES, bytes.length))
  return bytes
}

interface Rows {
  readonly last: number
  readonly count: number
}

async function rowsIn(store: string): Promise<Rows> {
  const db = new ClassicLevel<Buffer, Buffer>(store, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
  await db.open()
  const keys = await db.keys({ gte: rowKey(0), lt: Buffer.from('s') }).all()
  const last = Number((await db.get(LAST)) ?? -1)
  await db.close()
  return { last, count: keys.length }
}

t.test('a power cut leaves a moment that was, at every point of a run', async t => {
  const random = chance(11)
  const store = join(directory, 'store')
  const engine = await LevelEngine.open(store, options)
  const synced = new Synced(store)
  synced.noteNewest()
  await synced.watch(t)
  let lastSynced = -1
  let holes = 0
  let cuts = 0
  for (let batch = 0; batch < 300; batch++) {
    const sync = random() < 0.02
    await engine.batch(numberedBatch(batch, random), { sync })
    if (sync) {
      synced.noteNewest()
      lastSynced = batch
    }
    if (random() < 0.3) continue
    const copy = join(directory, 'copy')
    copyStore(store, copy)
    synced.cut(copy, random)
    const plain = join(directory, 'plain')
    copyStore(copy, plain)
    const opened = await LevelEngine.open(copy, options)
    if (opened.found.cut !== null) cuts++
    await opened.close()
    const { last, count } = await rowsIn(copy)
    if (last < lastSynced || count !== last + 1)
      t.fail(`batch ${batch}: ${count} rows up to ${last}, synced up to ${lastSynced}`)
    const without = await rowsIn(plain)
    if (without.count !== without.last + 1) holes++
  }
  t.ok(cuts > 5, `${cuts} times something was behind a gap`)
  t.ok(holes > 5, `LevelDB alone left a hole ${holes} times`)
  await engine.close()
})

/** Returns a function that waits for the next merge to begin. For the engine, that merge lasts until its result is called. */
function holdMerges(t: Test): () => Promise<() => void> {
  const level = ClassicLevel.prototype as unknown as { compactRange(...keys: unknown[]): Promise<void> }
  const merge = Reflect.get(level, 'compactRange')
  let begun = (end: () => void): void => end()
  t.capture(level, 'compactRange', async function (this: unknown, ...keys: unknown[]) {
    await Promise.all([merge.apply(this, keys), new Promise<void>(begun)])
  })
  return () => new Promise(resolve => (begun = resolve))
}

const SWEEPS = 20

t.test('a power cut during a sweep loses no synced batch, and leaves no gap', async t => {
  const random = chance(12)
  // On disk: a sweep needs more free space than a container has in /dev/shm.
  const [store, copy] = [t.testdir(), join(directory, 'swept-copy')]
  let now = 0
  let sweeps = 0
  // By this clock, every scan is slow.
  const engine = await LevelEngine.open(store, { clock: () => (now += 5), swept: () => sweeps++ })
  const synced = new Synced(store)
  synced.noteNewest()
  await synced.watch(t)
  const nextMerge = holdMerges(t)
  const deletes = Array.from({ length: 12_000 }, (_, at) => ({ key: Buffer.from(`b${at}`), value: null }))
  const scan = {
    gte: Buffer.from('a'),
    lt: Buffer.from('b'),
    reverse: false,
    values: true,
    rowsMax: 1,
    bytesMax: 1,
  }
  let batch = 0
  let lastSynced = -1
  for (let round = 0; round < SWEEPS; round++) {
    await engine.batch(deletes, { sync: false })
    const begun = nextMerge()
    now += 1e6
    await engine.fetch({ gets: [], scans: [scan] })
    const end = await begun
    for (let nth = 0; nth < 4; nth++, batch++) {
      const sync = random() < 0.5
      await engine.batch(numberedBatch(batch, random), { sync })
      if (sync) lastSynced = batch
      copyStore(store, copy)
      synced.cut(copy, random)
      await (await LevelEngine.open(copy)).close()
      const { last, count } = await rowsIn(copy)
      if (last < lastSynced || count !== last + 1)
        t.fail(`batch ${batch}: ${count} rows up to ${last}, synced up to ${lastSynced}`)
    }
    end()
    await engine.swept
  }
  t.equal(sweeps, SWEEPS)
  await engine.close()
})

t.test('who may not open a store cuts nothing off, though its logs come and go meanwhile', async t => {
  const store = join(directory, 'used')
  const engine = await LevelEngine.open(store, options)
  let batches = 0
  const write = (): Promise<void> =>
    engine.batch([{ key: rowKey(batches++), value: Buffer.alloc(5_000, 1) }], { sync: true })
  await write()
  const logs = (): string[] => readdirSync(store).filter(isLog)
  const needed = logs()
  const { readdir } = files
  const restore = (): void => {
    Object.assign(files, { readdir })
    syncBuiltinESMExports()
  }
  t.teardown(restore)
  // The manifest has been read, and names a log that has gone when they are listed.
  const later = async (path: string): Promise<string[]> => {
    restore()
    while (logs().some(name => needed.includes(name))) await write()
    await write()
    return readdir(path)
  }
  Object.assign(files, { readdir: later })
  syncBuiltinESMExports()
  await t.rejects(LevelEngine.open(store, options), { code: 'locked' })
  const copy = join(directory, 'killed')
  copyStore(store, copy)
  await engine.close()
  t.equal((await rowsIn(copy)).count, batches)
})

t.test('a change of the manifest that is there in part was not made', async t => {
  const [store, before, after, torn] = ['manifest', 'before', 'after', 'torn'].map(name =>
    join(directory, name),
  ) as [string, string, string, string]
  const engine = await LevelEngine.open(store, options)
  const manifest = join(store, readFileSync(join(store, 'CURRENT'), 'utf8').trim())
  let batches = 0
  for (let found = 0; found < 3;) {
    copyStore(store, before)
    const { size } = statSync(join(before, basename(manifest)))
    await engine.batch([{ key: rowKey(batches++), value: Buffer.alloc(5_000, 1) }], { sync: true })
    // One change, which began in one sector and ended in another; and only the first of them was written.
    const written = size - (size % SECTOR_BYTES) + SECTOR_BYTES
    copyStore(store, after)
    const bytes = readFileSync(join(after, basename(manifest)))
    if (bytes.length <= written || bytes.length !== size + 7 + bytes.readUInt16LE(size + 4)) continue
    found++
    // What it makes needless goes when it has been synced.
    for (const path of [before, after]) cpSync(path, torn, { recursive: true })
    writeFileSync(join(torn, basename(manifest)), bytes.fill(0, written))
    await t.rejects(rowsIn(torn), 'LevelDB refuses it')
    await (await LevelEngine.open(torn, options)).close()
    t.equal((await rowsIn(torn)).count, batches)
    rmSync(torn, { recursive: true })
  }
  await engine.close()
})

/** Opens the store, writes one row and closes it. The next open moves that row into a table. */
async function addRow(store: string, row: number): Promise<void> {
  const engine = await LevelEngine.open(store, options)
  await engine.batch([{ key: rowKey(row), value: Buffer.of(1) }], { sync: true })
  await engine.close()
}

t.test('a partial copy with an older manifest does not open with rows missing in between', async t => {
  const [store, older] = [join(directory, 'mixed'), join(directory, 'mixed-older')]
  for (const row of [0, 1]) await addRow(store, row)
  copyStore(store, older)
  for (const row of [2, 3]) await addRow(store, row)
  for (const name of readdirSync(older)) copyFileSync(join(older, name), join(store, name))
  await t.rejects(LevelEngine.open(store, options), { code: 'corrupt' })
})

t.test('a partial copy that has only the newest log is not taken for a whole store', async t => {
  const store = join(directory, 'only-log')
  for (const row of [0, 1]) await addRow(store, row)
  for (const name of readdirSync(store)) if (!isLog(name)) rmSync(join(store, name))
  await t.rejects(LevelEngine.open(store, options), { code: 'corrupt' })
})
