import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { crc32, gunzipSync } from 'node:zlib'
import t, { type Test } from 'tap'
import { groupId, type StoreAnswer, type StoreNeed } from '@kvorum/model'
import { createOverlay, createReader, loadMachine, overlaySnapshot, readRange } from '@kvorum/machine'
import { codec, pb, toRangeOp, type Init } from '@kvorum/protocol'
import { loadConfig, restoreSnapshot, type Restored, type RestoreRequest } from '@kvorum/server'
import { LevelEngine } from '@kvorum/storage'
import { database, version } from './etcdDatabase.js'
import { LogWriter, logName } from './etcdLog.js'

const count = (value: number): Buffer => {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64BE(BigInt(value))
  return bytes
}

const MEMBERS = ['1', '2', '3'].map(id => [id, '{}'] as const)

/** An etcd's database that has the entries of the log up to `index`: revisions 2 to 4 of one key. */
const databaseAt = (index: number, members = MEMBERS): Buffer =>
  database({
    key: [version(2, 1), version(3, 2), version(4, 3)],
    members,
    meta: [['consistent_index', count(index)]],
  }).subarray(0, -32)

type Files = Readonly<Record<string, Uint8Array>>

const without = (files: Files, name: string): Files =>
  Object.fromEntries(Object.entries(files).filter(([each]) => each !== name))

interface Taken extends Restored {
  /** Keys and values, and `revision` of each. */
  readonly keys: readonly string[]
}

function rig(t: Test, files: Files) {
  const directory = t.testdir()
  const etcd = join(directory, 'etcd')
  const dataDir = join(directory, 'data')
  for (const [name, bytes] of Object.entries(files)) {
    const path = join(etcd, 'member', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, bytes)
  }
  const loaded = loadConfig({ argv: [`--data-dir=${dataDir}`], environment: {}, readFile: () => '' })
  if (loaded.kind !== 'run') throw new Error('the configuration is right')
  const { config } = loaded
  const take = async (more: Partial<RestoreRequest> = {}): Promise<Taken> => {
    const request = { file: etcd, config, skipHashCheck: false, bumpRevision: 0, ...more }
    const restored = await restoreSnapshot(request)
    return { ...restored, keys: await keysIn(join(dataDir, 'store-0', 'state')) }
  }
  return { directory, etcd, dataDir, take }
}

async function keysIn(path: string): Promise<string[]> {
  const engine = await LevelEngine.open(path)
  const run = async <Value>(step: Generator<StoreNeed, Value, StoreAnswer>): Promise<Value> => {
    let state = step.next()
    while (state.done !== true) state = step.next(await engine.fetch(state.value))
    return state.value
  }
  try {
    const machine = await run(
      loadMachine({ group: groupId(1), checksum: (bytes, seed) => crc32(bytes, seed) }),
    )
    const everything = { key: Buffer.of(0), range_end: Buffer.of(0) }
    const op = toRangeOp({ ...codec('etcdserverpb.RangeRequest').decode(Buffer.of()), ...everything })
    if (machine === null || !op.ok) throw new Error('there is no shard')
    const read = await run(readRange(createReader(machine, overlaySnapshot(createOverlay())), op.value))
    if (!read.ok) throw new Error(read.error.code)
    return read.value.reply.kvs.map(({ key, value, mod }) => `${text(key)}=${text(value)}@${mod}`)
  } finally {
    await engine.close()
  }
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

/** The database has 1 to 3; 4 and 5 are behind it, and 5 is not known to be committed. */
const log = (): LogWriter =>
  new LogWriter().snapshot(0, 0).put(1, 1, 'v2').put(2, 1, 'v3').put(3, 1, 'v4').put(4, 1, 'v5').committed(4)
const FIRST = `wal/${logName(0, 0)}`

t.test('the log goes on where the database ends', async t => {
  const files = { 'snap/db': databaseAt(3), [FIRST]: log().put(5, 1, 'v6').bytes() }
  await t.test('all of it', async t => {
    const { take, etcd } = rig(t, files)
    const before = readdirSync(etcd, { recursive: true })
    t.match(await take(), {
      revision: 6,
      keys: ['k=v6@6'],
      log: { entries: 2, unsure: 1, index: 5, term: 1, short: false, torn: false, members: 3 },
    })
    t.same(readdirSync(etcd, { recursive: true }), before, 'nothing is changed there')
    t.ok(readFileSync(join(etcd, 'member', 'snap', 'db')).equals(files['snap/db']))
  })
  await t.test('what is known to be committed', async t =>
    t.match(await rig(t, files).take({ committedOnly: true }), {
      revision: 5,
      keys: ['k=v5@5'],
      log: { entries: 1, unsure: 1, index: 4 },
    }),
  )
  await t.test('a member by itself has committed what it has written', async t => {
    const alone = { ...files, 'snap/db': databaseAt(3, MEMBERS.slice(0, 1)) }
    const taken = await rig(t, alone).take({ committedOnly: true })
    t.match(taken, { keys: ['k=v6@6'], log: { unsure: 0, members: 1 } })
  })
  await t.test('with a raised revision', async t =>
    t.match(await rig(t, files).take({ bumpRevision: 1000 }), {
      revision: 1006,
      compactRevision: 1006,
      keys: ['k=v6@6'],
    }),
  )
  await t.test('a log elsewhere', async t => {
    const { take, directory } = rig(t, { 'snap/db': files['snap/db'] })
    await t.rejects(take(), { name: 'SnapshotError', message: /no log of etcd in .*--wal-dir/ })
    writeFileSync(join(directory, logName(0, 0)), files[FIRST]!)
    t.match(await take({ logFolder: directory }), { keys: ['k=v6@6'] })
  })
  await t.test('the database by itself: it is told that there was more', async t => {
    const { take, etcd } = rig(t, files)
    const file = join(etcd, 'member', 'snap', 'db')
    t.match(await take({ file, skipHashCheck: true }), { revision: 4, logBeside: /member\/wal$/ })
  })
})

t.test('entries that others took the place of', async t => {
  const bytes = log().put(5, 1, 'lost').put(6, 1, 'lost').put(5, 2, 'won').committed(5, 2).bytes()
  const taken = await rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take()
  t.match(taken, { keys: ['k=won@6'], log: { entries: 2, unsure: 0, index: 5, term: 2 } })
})

t.test('several files, of which only those are read that are needed', async t => {
  const first = log()
  const second = new LogWriter(first.checksum).put(5, 1, 'v6')
  const third = new LogWriter(second.checksum).put(6, 1, 'v7').committed(6)
  const names = [FIRST, `wal/${logName(1, 5)}`, `wal/${logName(2, 6)}`] as const
  const files = {
    'snap/db': databaseAt(3),
    [names[0]]: first.bytes(0),
    [names[1]]: second.bytes(0),
    [names[2]]: third.bytes(),
    'wal/0.tmp': Buffer.alloc(4096),
  }
  t.match(await rig(t, files).take(), { keys: ['k=v7@7'], log: { entries: 3 } })
  await t.test('the first is gone, and the database has it', async t => {
    const rest = without({ ...files, 'snap/db': databaseAt(5) }, names[0])
    t.match(await rig(t, rest).take(), { keys: ['k=v7@5'], log: { entries: 1 } })
  })
  await t.test('the first is gone, and the database is behind', async t => {
    const rest = without(files, names[0])
    await t.rejects(rig(t, rest).take(), {
      name: 'SnapshotError',
      message: /continues at entry 5, but entry 4 is missing.*restore \S+member\/snap\/db --skip-hash-check/,
    })
  })
  await t.test('one in between is gone', async t => {
    const rest = without(files, names[1])
    await t.rejects(rig(t, rest).take(), {
      name: 'SnapshotError',
      message: /A file of etcd's log is missing/,
    })
  })
  await t.test('one from another log', async t => {
    const strange = { ...files, [names[2]]: new LogWriter(7).put(6, 1, 'v7').bytes() }
    await t.rejects(rig(t, strange).take(), { name: 'SnapshotError', message: /is damaged at byte 0/ })
  })
})

t.test('a database that a leader had sent', async t => {
  const sent = `snap/${(9).toString(16).padStart(16, '0')}.snap.db`
  const bytes = log().snapshot(9, 3).committed(9, 3).put(10, 3, 'after it').bytes()
  const files = { 'snap/db': databaseAt(3), [sent]: databaseAt(9), [FIRST]: bytes }
  t.match(await rig(t, files).take(), { keys: ['k=after it@5'], log: { entries: 1, index: 10, term: 3 } })
  await t.test('which is gone', async t => {
    const rest = without(files, sent)
    await t.rejects(rig(t, rest).take(), { name: 'SnapshotError', message: /9\.snap\.db cannot be read/ })
  })
  await t.test('one of its own changes nothing', async t => {
    const own = log().snapshot(4, 1).put(5, 1, 'v6').bytes()
    const taken = await rig(t, { 'snap/db': databaseAt(3), [FIRST]: own }).take()
    t.match(taken, { keys: ['k=v6@6'], log: { entries: 2 } })
  })
})

t.test('damage', async t => {
  const whole = log().put(5, 1, 'v'.repeat(3000)).committed(5)
  const bytes = whole.bytes()
  const at = bytes.indexOf('v'.repeat(3000))
  const zeroed = Buffer.from(bytes).fill(0, at + 1200)
  const cases: readonly (readonly [string, Buffer, RegExp | string])[] = [
    ['a last record that was not written to its end', zeroed, 'k=v5@5'],
    ['a file that ends within it', bytes.subarray(0, at + 1200), 'k=v5@5'],
    ['a byte of it', flipped(bytes, at + 5), /\.wal is damaged at byte \d+\..*--skip-hash-check/],
    ['a byte before', flipped(bytes, bytes.indexOf('v3')), /\.wal is damaged at byte \d+\./],
  ]
  for (const [what, damaged, outcome] of cases) {
    await t.test(what, async t => {
      const taking = rig(t, { 'snap/db': databaseAt(3), [FIRST]: damaged }).take()
      if (typeof outcome === 'string') t.match(await taking, { keys: [outcome], log: { torn: true } })
      else await t.rejects(taking, { name: 'SnapshotError', message: outcome })
    })
  }
  await t.test('a request that nobody knows', async t => {
    const strange = log()
      .entry(5, 1, Buffer.from([0xf2, 0xfa, 0x01, 0x00]))
      .bytes()
    const taking = rig(t, { 'snap/db': databaseAt(3), [FIRST]: strange }).take()
    await t.rejects(taking, { name: 'SnapshotError', message: /Entry 5 .* of an unknown kind/ })
  })
  await t.test('a log that ends before the database', async t => {
    const taken = await rig(t, { 'snap/db': databaseAt(8), [FIRST]: log().bytes() }).take()
    t.match(taken, { keys: ['k=v4@4'], log: { entries: 0, short: true, index: 8 } })
  })
})

function flipped(bytes: Buffer, at: number): Buffer {
  const copy = Buffer.from(bytes)
  copy[at] = copy[at]! ^ 1
  return copy
}

t.test('entries that change no data', async t => {
  const old = Buffer.concat([
    Buffer.from([8, 1, 18, 3]),
    Buffer.from('PUT'),
    Buffer.from([26, 2]),
    Buffer.from('/0'),
  ])
  const bytes = log()
    .entry(5, 1, null)
    .entry(6, 1, old)
    .entry(7, 1, { ID: 1n, cluster_version_set: {} })
    .entry(8, 1, { header: { ID: 1n }, lease_checkpoint: {} })
    .put(9, 1, 'v6')
    .bytes()
  const taken = await rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take()
  t.match(taken, { revision: 6, keys: ['k=v6@6'], log: { entries: 6 } })
})

t.test('a log that was damaged and hashed again is taken or refused, and never more', async t => {
  const data = codec('etcdserverpb.InternalRaftRequest').encode({
    header: { ID: 1n, username: 'ann', auth_revision: 3 },
    txn: { success: [{ request_put: { key: Buffer.from('a'), value: Buffer.from('b') } }] },
  })
  let refused = 0
  for (let run = 0; run < 30; run++) {
    const damaged = Buffer.from(data)
    damaged[run % data.length]! ^= 1 << (run % 8)
    const bytes = log().entry(5, 1, damaged).bytes()
    try {
      t.match(await rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take(), { log: { entries: 2 } })
    } catch (error) {
      t.equal((error as Error).name, 'SnapshotError', (error as Error).message)
      refused++
    }
  }
  t.ok(refused > 5 && refused < 30, `${refused} of 30 were refused`)
})

/**
 * What real ones left when they were killed: an etcd alone, started with --backend-batch-interval=1h, was asked to
 * put a=1, b=2; compact 2; put a=3, c=4; delete b; grant a lease; put d=5 and delete c where a is 3; add the user ann;
 * put last=7. The zeros at the end of the log are left out.
 */
const RECORDED = fileURLToPath(new URL('../../test/golden/', import.meta.url))

for (const name of ['etcd-3.4', 'etcd-3.5']) {
  t.test(`recorded: ${name}`, async t => {
    const files = readdirSync(join(RECORDED, name)).map(file => {
      const folder = file.startsWith('db') ? 'snap' : 'wal'
      return [`${folder}/${basename(file, '.gz')}`, gunzipSync(readFileSync(join(RECORDED, name, file)))]
    })
    const taken = await rig(t, Object.fromEntries(files) as Files).take()
    t.match(taken, { revision: 8, compactRevision: 2, leases: 1, keys: ['a=3@4', 'd=5@7', 'last=7@8'] })
    t.ok(taken.log!.entries > 5, `${taken.log!.entries} entries were in the log alone`)
  })
}

t.test('what is no directory of an etcd', async t => {
  const { take, directory } = rig(t, {})
  await t.rejects(take({ file: directory }), { message: /is not the data directory of an etcd/ })
})

t.test('a transaction that etcd applies and kvorum cannot is not skipped', async t => {
  const key = Buffer.from('k')
  const put = { request_put: { key, value: Buffer.from('acknowledged') } }
  const cases = {
    'a put into what it deletes': [{ request_delete_range: { key, range_end: Buffer.of(0) } }, put],
    'an unknown sort order': [put, { request_range: { key, sort_order: 7 } }],
  }
  for (const [what, success] of Object.entries(cases))
    await t.test(what, async t => {
      const bytes = log().entry(5, 1, { txn: { success } }).bytes()
      await t.rejects(rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take(), {
        name: 'SnapshotError',
        message: /Entry 5 .* cannot be applied by kvorum .*etcdctl snapshot save/,
      })
    })
})

t.test('a transaction that is nested too deep to be read is reported as that', async t => {
  let txn: Init<pb.TxnRequest> = {}
  for (let depth = 0; depth < 70; depth++) txn = { success: [{ request_txn: txn }] }
  const bytes = log().entry(5, 1, { txn }).bytes()
  await t.rejects(rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take(), {
    name: 'SnapshotError',
    message: /Entry 5 .* cannot be read by kvorum .*nested deeper.*etcdctl snapshot save/,
  })
})

t.test('a lease that etcd refused for its TTL is not granted', async t => {
  const bytes = log()
    .entry(5, 1, { lease_grant: { ID: 1n, TTL: 9_000_000_000 } })
    .entry(6, 1, { lease_grant: { ID: 2n, TTL: 9_000_000_001 } })
    .bytes()
  t.match(await rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take(), { leases: 1 })
})

t.test('damage is not taken for the end of the log where synced writes follow', async t => {
  const value = 'v'.repeat(3000)
  const at = log().bytes(0).length
  const oneWrite = (): LogWriter => log().put(5, 1, value).put(6, 1, 'v7').committed(5)
  const damages: Record<string, (bytes: Buffer) => Buffer> = {
    'a sector of zeros': bytes => bytes.fill(0, 1024, 1536),
    'a length of zero': bytes => bytes.fill(0, at, at + 8),
    'a length beyond the file': bytes => flipped(bytes, at + 3),
  }
  for (const [what, damage] of Object.entries(damages)) {
    await t.test(what, async t => {
      const bytes = damage(oneWrite().put(7, 1, 'v8').bytes())
      await t.rejects(rig(t, { 'snap/db': databaseAt(3), [FIRST]: bytes }).take(), {
        name: 'SnapshotError',
        message: new RegExp(`is damaged at byte ${at}\\..*--skip-hash-check`),
      })
    })
    await t.test(`${what}, in the last write, which nobody was told of`, async t => {
      const taken = await rig(t, { 'snap/db': databaseAt(3), [FIRST]: damage(oneWrite().bytes()) }).take()
      t.same(taken.keys, ['k=v5@5'])
      t.match(taken, { log: { torn: true } }, 'the omission is reported')
    })
  }
  await t.test('the zeros behind the last record are no incomplete write', async t => {
    const taken = await rig(t, { 'snap/db': databaseAt(3), [FIRST]: oneWrite().bytes() }).take()
    t.match(taken, { log: { torn: false } })
  })
})

t.test('changes of members that are only in the log count', async t => {
  const { ConfChangeAddNode: ADD, ConfChangeRemoveNode: REMOVE } = pb.ConfChangeType
  const cases = [
    ['an added member', 1, ADD, 0xabn, 5, { keys: ['k=v5@5'], log: { members: 2, unsure: 1 } }],
    ['the first member, again', 1, ADD, 1n, 5, { keys: ['k=v6@6'], log: { members: 1, unsure: 0 } }],
    ['a removed member', 2, REMOVE, 2n, 5, { keys: ['k=v6@6'], log: { members: 1, unsure: 0 } }],
    ['an uncommitted removal', 2, REMOVE, 2n, 4, { keys: ['k=v5@5'], log: { members: 2, unsure: 2 } }],
  ] as const
  for (const [what, members, type, id, commit, wanted] of cases)
    await t.test(what, async t => {
      const bytes = log().memberChange(5, 1, { type, node_id: id }).committed(commit).put(6, 1, 'v6').bytes()
      const files = { 'snap/db': databaseAt(3, MEMBERS.slice(0, members)), [FIRST]: bytes }
      t.match(await rig(t, files).take({ committedOnly: true }), wanted)
    })
})
