import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { toHex, type StoreRow, type StoreScan, type StoreWrite } from '@kvorum/model'
import {
  CIPHER_BYTES,
  DiskCipher,
  EncryptedEngine,
  LevelEngine,
  MemoryEngine,
  SECRET_BYTES,
  type DataKey,
  type Engine,
} from '@kvorum/storage'
import { chance, pick } from './rig.js'

const newKey = (number: number): DataKey => ({ number, secret: randomBytes(SECRET_BYTES) })

const EVERYTHING: StoreScan = {
  gte: Buffer.of(),
  lt: Buffer.alloc(8, 0xff),
  reverse: false,
  values: true,
  rowsMax: 1_000_000,
  bytesMax: Infinity,
}

const contentOf = async (engine: Engine, scan: Partial<StoreScan> = {}): Promise<string> => {
  const { pages } = await engine.fetch({ gets: [], scans: [{ ...EVERYTHING, ...scan }] })
  return pages[0]!.rows.map(({ key, value }) => `${toHex(key)}=${toHex(value)}`).join('\n')
}

t.test('A text is read back with its key and in its place only', async t => {
  const [first, second] = [newKey(1), newKey(2)]
  const cipher = new DiskCipher(first)
  const text = Buffer.from('nobody else reads this')
  const place = Buffer.from('here')
  const encrypted = cipher.encrypt(text, place)
  t.equal(encrypted.length, text.length + CIPHER_BYTES)
  t.notOk(encrypted.includes('nobody'))
  t.not(toHex(cipher.encrypt(text, place)), toHex(encrypted), 'the same text twice looks different')
  t.equal(String(cipher.decrypt(encrypted, place)), String(text))
  t.equal(cipher.decrypt(encrypted, Buffer.from('elsewhere')), null)
  t.equal(cipher.decrypt(encrypted.subarray(0, CIPHER_BYTES - 1), place), null, 'cut off')
  for (let at = 0; at < encrypted.length; at++) {
    const changed = Buffer.from(encrypted)
    changed[at]! ^= 1
    t.equal(cipher.decrypt(changed, place), null, `byte ${at} changed`)
  }
  t.equal(new DiskCipher(second).decrypt(encrypted, place), null, 'another key')
  cipher.use(second)
  const later = cipher.encrypt(text, place)
  t.equal(new DiskCipher(first).decrypt(later, place), null, 'a key that is newer')
  for (const each of [encrypted, later]) t.equal(String(cipher.decrypt(each, place)), String(text))
  t.throws(() => cipher.use(second), /key 2 is not new/)
})

/** Batches that make pages grow, shrink and go, with now and then a value larger than any page. */
function randomBatch(random: () => number): StoreWrite[] {
  const key = (): Buffer => Buffer.from(`k${String(pick(random, 3000)).padStart(5, '0')}`)
  const dice = random()
  if (dice < 0.1) {
    const from = pick(random, 3000)
    return Array.from({ length: 800 }, (_, i) => ({
      key: Buffer.from(`k${String(from + i).padStart(5, '0')}`),
      value: null,
    }))
  }
  return Array.from({ length: pick(random, 200) }, () => ({
    key: key(),
    value:
      random() < 0.1 ? null : Buffer.alloc(random() < 0.005 ? 40_000 : pick(random, 400), pick(random, 256)),
  }))
}

t.test(
  'Pages are cut, written again and dropped, and the rows are those of an engine without them',
  async t => {
    for (let seed = 0; seed < 5; seed++) {
      const random = chance(seed)
      const model = new MemoryEngine()
      const inner = new MemoryEngine()
      const keys = [newKey(1)]
      let engine = await EncryptedEngine.open(inner, new DiskCipher(keys[0]!))
      for (let round = 0; round < 60; round++) {
        const batch = randomBatch(random)
        await Promise.all([model.batch(batch, { sync: true }), engine.batch(batch, { sync: true })])
        if (round % 10 !== 9) continue
        const own = newKey(keys.length + 1)
        engine = await EncryptedEngine.open(inner, new DiskCipher(own, keys))
        keys.push(own)
        const gte = Buffer.from(`k0${pick(random, 3)}`)
        for (const scan of [
          {},
          { reverse: true },
          { gte, values: false },
          { gte, rowsMax: 50, reverse: true },
        ])
          if ((await contentOf(model, scan)) !== (await contentOf(engine, scan)))
            t.fail(`seed ${seed}, round ${round}: other rows`)
      }
      t.ok(inner.rowCount > 20, `${inner.rowCount} rows below`)
      await engine.batch(
        Array.from({ length: 4000 }, (_, i) => ({
          key: Buffer.from(`k${String(i).padStart(5, '0')}`),
          value: null,
        })),
        { sync: true },
      )
      await engine.batch([{ key: Buffer.from('k'), value: Buffer.alloc(5000) }], { sync: true })
      t.equal((await contentOf(engine)).split('\n').length, 1)
    }
  },
)

t.test('A crash takes the newest batches, and leaves whole ones', async t => {
  for (let seed = 0; seed < 40; seed++) {
    const random = chance(seed)
    const inner = new MemoryEngine()
    const key = newKey(1)
    const engine = await EncryptedEngine.open(inner, new DiskCipher(key))
    const model = new MemoryEngine()
    const states = new Set<string>()
    for (let round = 0; round < 12; round++) {
      const batch = randomBatch(random)
      await Promise.all([model.batch(batch, { sync: false }), engine.batch(batch, { sync: round === 5 })])
      if (round >= 5) states.add(await contentOf(model))
    }
    inner.crash(random)
    const again = await EncryptedEngine.open(inner, new DiskCipher(newKey(2), [key]))
    if (!states.has(await contentOf(again))) t.fail(`seed ${seed}: a state that never was`)
  }
  t.pass('each state was one after a batch')
})

t.test('Neither keys nor values can be read on disk', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-encrypted-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const key = newKey(1)
  const engine = await EncryptedEngine.open(await LevelEngine.open(directory), new DiskCipher(key))
  const rows = Array.from({ length: 3000 }, (_, i) => ({
    key: Buffer.from(`customer/${i}/name`),
    value: Buffer.from(`Ada Lovelace ${i}`),
  }))
  await engine.batch(rows, { sync: true })
  await engine.close()
  // Opening turns LevelDB's log into a table.
  const inner = await LevelEngine.open(directory)
  const again = await EncryptedEngine.open(inner, new DiskCipher(newKey(2), [key]))
  t.equal((await contentOf(again)).split('\n').length, rows.length)
  await t.rejects(EncryptedEngine.open(inner, new DiskCipher(newKey(1))), {
    name: 'EngineError',
    message: 'The state store was encrypted with other keys.',
  })
  await again.close()
  const files = readdirSync(directory).map(name => readFileSync(join(directory, name)))
  t.ok(files.some(bytes => bytes.length > 50_000))
  for (const word of ['customer', 'Lovelace'])
    t.notOk(
      files.some(bytes => bytes.includes(word)),
      word,
    )
})

t.test('A page that was changed or is missing is not read', async t => {
  const inner = new MemoryEngine()
  const engine = await EncryptedEngine.open(inner, new DiskCipher(newKey(1)))
  await engine.batch([{ key: Buffer.from('a'), value: Buffer.from('1') }], { sync: true })
  const part = { gte: Buffer.from('p'), lt: Buffer.from('q') }
  const { rows } = inner.fetchSync({ gets: [], scans: [{ ...EVERYTHING, ...part }] }).pages[0]!
  const { key, value } = rows.at(-1)!
  inner.corrupt(key, value.with(20, value[20]! ^ 1))
  // What was read before is not read again until there is a new moment.
  await engine.batch([], { sync: true })
  await t.rejects(engine.fetch({ gets: [Buffer.from('a')], scans: [] }), {
    name: 'EngineError',
    code: 'corrupt',
  })
  t.throws(() => engine.fetchNow({ gets: [Buffer.from('a')], scans: [] }), { code: 'corrupt' })
})

t.test(
  'A part of a page that was written earlier, under the same name, is not taken for a newer one',
  async t => {
    const inner = new MemoryEngine()
    const engine = await EncryptedEngine.open(inner, new DiskCipher(newKey(1)))
    const write = (value: number): Promise<void> =>
      engine.batch([{ key: Buffer.from('a'), value: Buffer.of(value) }], { sync: true })
    const parts = (): readonly StoreRow[] =>
      inner.fetchSync({
        gets: [],
        scans: [{ ...EVERYTHING, gte: Buffer.from('p'), lt: Buffer.from('q') }],
      }).pages[0]!.rows
    await write(0)
    const [, old] = parts()
    while (parts().length > 1) await write(1)
    for (let i = 0; i < 2; i++) await write(2)
    t.equal(parts().length, 3)
    inner.corrupt(old!.key, old!.value)
    await write(3)
    await t.rejects(contentOf(engine), { code: 'corrupt', message: /not the one that was written/ })
  },
)
