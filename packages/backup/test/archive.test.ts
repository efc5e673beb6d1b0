import { createHash, randomBytes } from 'node:crypto'
import {
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import {
  chainTo,
  fileNameOf,
  Folder,
  inventoryOf,
  isFullDue,
  outdated,
  piecesIn,
  removePieces,
  revisionAt,
  Spread,
  stretchesOf,
  takePiece,
  type Disguise,
  type Fetch,
  type Piece,
  type Taking,
} from '@kvorum/backup'

/** Stands in for a cluster: what it sends, and what it was asked for. */
class FakeCluster {
  revision = 10
  compacted = 0
  cluster = 'c1'
  history = 'first'
  content = withHash(randomBytes(100_000))
  /** The connection is lost behind so many bytes. */
  lostAt = Infinity
  readonly asked: Parameters<Fetch>[] = []

  readonly fetch: Fetch = async (since, begun) => {
    this.asked.push([since, begun])
    if (since > 0 && since < this.compacted) return 'compacted'
    const { content, revision, cluster, lostAt } = this
    const from = begun?.offset ?? 0
    return {
      ...{ cluster, file: 'f1', revision, bytes: content.length, whole: since === 0 },
      since: since === 0 ? this.compacted : since,
      fingerprints: {
        since: since > this.compacted ? `${this.history} ${since}` : '',
        revision: `${this.history} ${revision}`,
      },
      times: [{ revision, time: revision * 1000 }],
      blobs: (async function* () {
        for (let at = from; at < content.length; at += 1000) {
          if (at >= lostAt) throw new Error('the connection was lost')
          yield content.subarray(at, at + 1000)
        }
      })(),
      close: async () => undefined,
    }
  }
}

const withHash = (bytes: Buffer): Buffer =>
  Buffer.concat([bytes, createHash('sha256').update(bytes).digest()])

interface Rig {
  readonly path: string
  readonly place: Folder
  readonly warnings: readonly string[]
  readonly cluster: FakeCluster
  readonly take: (more?: Partial<Taking>) => Promise<Piece>
}

function rig(t: Test): Rig {
  const path = join(t.testdir(), 'backup')
  const [place, cluster] = [new Folder(path), new FakeCluster()]
  const warnings: string[] = []
  const take = async (more: Partial<Taking> = {}): Promise<Piece> =>
    takePiece({
      ...{ place, fetch: cluster.fetch, full: false, disguise: null },
      now: () => cluster.revision * 1000 + 500,
      warn: problem => warnings.push(problem),
      ...more,
    })
  return { path, place, cluster, take, warnings }
}

t.test('first everything, then the changes; and everything again where they were compacted', async t => {
  const { path, place, cluster, take } = rig(t)
  t.match(await take(), { number: 1, kind: 'full', since: 0, revision: 10 })
  cluster.revision = 20
  t.match(await take(), { number: 2, kind: 'changes', since: 10, revision: 20 })
  cluster.revision = 40
  cluster.compacted = 30
  t.match(await take(), { number: 3, kind: 'full', since: 30, revision: 40 })
  t.strictSame(readdirSync(path), [
    ...['000001-full.db', '000001.json', '000002-changes.db', '000002.json', '000003-full.db', '000003.json'],
  ])
  const pieces = await piecesIn(place)
  const numbers = (revision: number): number[] => chainTo(pieces, revision).map(({ number }) => number)
  t.strictSame([numbers(5), numbers(10), numbers(15), numbers(30), numbers(40)], [[1], [1], [1, 2], [3], [3]])
  t.throws(() => chainTo(pieces, 25), /between revision 20 and 30 were compacted before they were backed up/)
  t.throws(() => chainTo(pieces, 41), /ends at revision 40, before 41/)
  t.equal(revisionAt(pieces, 20_000), 20)
  t.equal(revisionAt(pieces, 19_999), 10)
  t.throws(
    () => revisionAt(pieces, 39_999),
    /has nothing between/,
    'older data is not passed off as that of the time',
  )
  t.strictSame(stretchesOf(pieces), [
    { first: 1, last: 20 },
    { first: 30, last: 40 },
  ])
  t.throws(() => revisionAt(pieces, 9_000), /only goes back to 1970-01-01T00:00:10.000Z/)
  t.throws(() => revisionAt(pieces, 50_000), /ends at 1970-01-01T00:00:40.500Z, before/)
})

t.test('a file that was interrupted goes on where it was', async t => {
  const { path, cluster, take } = rig(t)
  cluster.lostAt = 60_000
  await t.rejects(take(), /lost/)
  t.strictSame(readdirSync(path), ['000001-full.db.part', 'unfinished.json'])
  cluster.lostAt = Infinity
  t.match(await take({ now: () => 99_000 }), { takenAt: 10_500 }, 'its data is that of the first attempt')
  t.match(cluster.asked.at(-1), [0, { name: '000001-full.db', file: 'f1', offset: 60_000 }])
  t.ok(readFileSync(join(path, '000001-full.db')).equals(cluster.content))
  t.strictSame(readdirSync(path), ['000001-full.db', '000001.json'])
})

t.test('what was damaged on its way is not kept', async t => {
  const { path, cluster, take } = rig(t)
  cluster.content = Buffer.concat([cluster.content.subarray(0, -1), Buffer.of(0)])
  cluster.content[5]! ^= 1
  await t.rejects(take(), /000001-full.db was damaged while it was being copied to /)
  t.notOk(readdirSync(path).some(name => name.startsWith('000001')))
})

t.test('a backup of another cluster, or a newer one, is left alone', async t => {
  const { cluster, take } = rig(t)
  await take()
  cluster.cluster = 'c2'
  await t.rejects(take(), /holds a backup of cluster c1, but this is cluster c2/)
  Object.assign(cluster, { cluster: 'c1', revision: 9 })
  await t.rejects(take(), /at revision 9, behind the backup, which ends at 10/)
})

t.test('what is missing or was changed is named', async t => {
  const { path, place, cluster, take } = rig(t)
  for (const revision of [10, 20, 30]) {
    cluster.revision = revision
    await take()
  }
  const note = readFileSync(join(path, '000002.json'), 'utf8')
  writeFileSync(join(path, '000002.json'), note.replace('"revision":20', '"revision":21'))
  t.match((await inventoryOf(place)).flaws, [{ problem: /000002.json in .* is damaged, or was changed/ }])
  truncateSync(join(path, '000002.json'), 50)
  t.match((await inventoryOf(place)).flaws, [{ problem: /000002.json in .* is damaged, or was changed/ }])
  rmSync(join(path, '000002.json'))
  const pieces = await piecesIn(place)
  t.throws(() => chainTo(pieces, 30), /File number 2 of the backup is missing: 000002.json/)
  t.equal(chainTo(pieces, 10).length, 1)
})

t.test('what is old is removed, but nothing that a newer moment needs', async t => {
  const { path, place, cluster, take } = rig(t)
  for (const revision of [10, 20, 30, 40]) {
    cluster.revision = revision
    await take({ full: revision === 30 })
  }
  const pieces = await piecesIn(place)
  const removedAt = (seconds: number): number[] =>
    outdated(pieces, 10_000, seconds * 1000).map(({ number }) => number)
  t.strictSame([removedAt(25), removedAt(40), removedAt(41)], [[], [], [1, 2]])
  await removePieces(place, outdated(pieces, 10_000, 41_000))
  t.strictSame(readdirSync(path), ['000003-full.db', '000003.json', '000004-changes.db', '000004.json'])
  t.notOk(isFullDue(pieces, 20_000, 41_000))
  t.ok(isFullDue(pieces, 20_000, 51_000))
  t.ok(isFullDue([], 20_000, 0))
})

t.test('changes are not added to files that cannot be restored, and nothing is overwritten', async t => {
  const harms: readonly (readonly [string, (path: string) => void])[] = [
    ['000001-full.db', rmSync],
    ['000001.json', rmSync],
    ['000002.json', rmSync],
    ['000002.json', path => truncateSync(path, 9)],
    ['000002-changes.db', path => truncateSync(path, 9000)],
    ['000002-changes.db', path => writeFileSync(path, withHash(randomBytes(100_000)))],
  ]
  for (const [name, harm] of harms) {
    const { path, take, warnings } = rig(t)
    await take()
    await take()
    harm(join(path, name))
    t.match(await take(), { number: 3, kind: 'full' }, name)
    t.match(warnings, [name])
    t.match(await take(), { number: 4, kind: 'changes' })
  }
})

t.test('an encrypted backup is never continued in the clear', async t => {
  const { take } = rig(t)
  const disguise: Disguise = {
    writer: file => ({ write: bytes => file.write(bytes), end: async () => undefined }),
    reader: async (_, file) => file,
    seals: fingerprint => [`sealed ${fingerprint}`],
  }
  await take()
  t.match(await take({ disguise }), { kind: 'full', encrypted: true, fingerprint: 'sealed first 10' })
  t.match(await take({ disguise }), { kind: 'changes' })
  await t.rejects(take(), /is encrypted/)
  await t.rejects(take({ full: true }), /is encrypted/)
})

t.test('changes of a recreated cluster are not added, although it has passed the revision', async t => {
  const { place, cluster, take } = rig(t)
  await take()
  cluster.revision = 20
  cluster.history = 'second'
  await t.rejects(take(), /Revision 10 of this cluster is not the one in 000001-full.db/)
  t.equal((await piecesIn(place)).length, 1)
})

t.test('files of another cluster or a newer version are refused by name', async t => {
  const { path, place, cluster, take } = rig(t)
  await take()
  await take({ full: true })
  cluster.cluster = 'c2'
  await take({ place: new Folder(`${path}2`) })
  cpSync(`${path}2`, path, { recursive: true })
  await t.rejects(piecesIn(place), /000001-full.db is from cluster c2, but 000002-full.db is from cluster c1/)
  const check = createHash('sha256').update('{"format":2}').digest('hex')
  writeFileSync(join(path, '000001.json'), `{"format":2,"check":"${check}"}`)
  await t.rejects(take(), /000001.json in .* was written by a newer version/)
})

t.test('users and leases come from the first file after the moment, even if no key has changed', async t => {
  const { place, take } = rig(t)
  for (const time of [11_000, 12_000, 13_000]) await take({ now: () => time, full: time === 13_000 })
  const pieces = await piecesIn(place)
  t.strictSame(
    [0, 11_500, 13_000].map(time => chainTo(pieces, 10, time).at(-1)!.number),
    [1, 2, 3],
  )
})

t.test('a time is found among those of many days', async t => {
  const times = Array.from({ length: 300_000 }, (_, i) => ({ revision: i + 1, time: i * 1000 }))
  const piece = { ...(await rig(t).take()), revision: 300_000, takenAt: 300_000_000, times }
  t.equal(revisionAt([piece], 299_000_500), 299_001)
})

t.test('one backup writes at a time, and what a killed one left is no obstacle', async t => {
  const { path, place, take } = rig(t)
  const unlock = await place.lock()
  await t.rejects(take(), /Another backup is writing.*its lock expires within 2 minutes/)
  await unlock()
  writeFileSync(join(path, 'backup.lock'), '1 elsewhere')
  utimesSync(join(path, 'backup.lock'), 0, 0)
  writeFileSync(join(path, 'unfinished.json'), '{')
  t.match(await take(), { number: 1 })
})

t.test('a backup over several directories is resumed, and its notes are repaired', async t => {
  const { path, cluster, take } = rig(t)
  const over = (...names: string[]): Spread =>
    new Spread(
      names.map(name => join(path, name)),
      { data: 2, parity: 1 },
      problem => void t.fail(problem),
    )
  const place = over('a', 'b', 'c')
  Object.assign(cluster, { content: withHash(randomBytes(900_000)), lostAt: 700_000 })
  await t.rejects(take({ place }), /lost/)
  truncateSync(join(path, 'c', '000001-full.db.share.part'), 200_000)
  cluster.lostAt = Infinity
  await take({ place })
  t.match(cluster.asked.at(-1), [0, { offset: 393_216 }])
  t.strictSame(await place.examine('000001-full.db', false), [])

  for (const name of ['a', 'b']) truncateSync(join(path, name, '000001.json'))
  t.match(await place.examineNotes(true), ['a/000001.json is damaged', 'b/000001.json is damaged'])
  t.strictSame(await place.examineNotes(false), [])
  cluster.revision++
  await take({ place: over('x', 'y', 'z') })
  await t.rejects(over('a', 'b', 'z').examineNotes(true), /z.000001.json belongs to another backup/)
})

t.test(
  'a file that never got its note does not stay behind when the next one is of another kind',
  async t => {
    const { path, place, take } = rig(t)
    await take()
    const dying = new Folder(path)
    dying.writeNote = (name, text) =>
      name === '000002.json' ? Promise.reject(new Error('killed')) : place.writeNote(name, text)
    await t.rejects(take({ place: dying, full: true }), /killed/)
    t.match(await take(), { number: 2, kind: 'changes' })
    await take({ full: true })
    await removePieces(place, outdated(await piecesIn(place), 0, 99_000))
    t.strictSame(readdirSync(path), ['000003-full.db', '000003.json'])
    t.strictSame((await inventoryOf(place)).flaws, [])
  },
)

t.test('a file that has its note stays, although it is still recorded as unfinished', async t => {
  const { path, take } = rig(t)
  await take()
  const unfinished = { name: '000001-full.db', file: 'f1', since: 0, takenAt: 1 }
  writeFileSync(join(path, 'unfinished.json'), JSON.stringify(unfinished))
  await take()
  t.strictSame(readdirSync(path), ['000001-full.db', '000001.json', '000002-changes.db', '000002.json'])
})

t.test('a full file that was dated by a wrong clock does not make recent files look old', async t => {
  const { place, take } = rig(t)
  for (const seconds of [100, 200, 1, 300]) await take({ now: () => seconds * 1000, full: true })
  const pieces = await piecesIn(place)
  const removedAt = (seconds: number, among = pieces): number[] =>
    outdated(among, 150_000, seconds * 1000).map(({ number }) => number)
  t.strictSame([removedAt(300), removedAt(360), removedAt(460)], [[], [1, 2], [1, 2, 3]])
  const ahead = pieces.with(0, { ...pieces[0]!, takenAt: 9e12 })
  t.strictSame(removedAt(460, ahead), [1, 2, 3], 'a date in the future keeps nothing')
})

t.test('changes after a missing file are not counted among the revisions that can be restored', async t => {
  const { place, cluster, take } = rig(t)
  for (const revision of [10, 20, 30, 35]) {
    cluster.revision = revision
    await take()
  }
  Object.assign(cluster, { revision: 40, compacted: 25 })
  await take({ full: true })
  const pieces = (await piecesIn(place)).filter(({ number }) => number !== 2)
  t.throws(() => chainTo(pieces, 22), /File number 2 of the backup is missing/)
  t.strictSame(stretchesOf(pieces), [
    { first: 1, last: 10 },
    { first: 25, last: 40 },
  ])
})

/** Files of changes after a full one. Each is given as its revision, its date, and the recorded times of revisions. */
async function dated(t: Test, ...files: [number, number, Record<number, number>][]): Promise<Piece[]> {
  const full = await rig(t).take()
  return files.map(([revision, takenAt, times], at) => ({
    ...{ ...full, number: at + 1, revision, takenAt },
    kind: at === 0 ? 'full' : 'changes',
    since: files[at - 1]?.[0] ?? 0,
    times: Object.entries(times).map(([each, time]) => ({ revision: Number(each), time })),
  }))
}

t.test(
  'a time just after the start of a run leaves out what was written before its data was read',
  async t => {
    const pieces = await dated(t, [10, 100, { 5: 90, 7: 102, 10: 105 }], [20, 200, { 10: 105, 20: 150 }])
    const revisions = [100, 101, 103, 105, 150].map(time => revisionAt(pieces, time))
    t.strictSame(revisions, [10, 5, 7, 10, 20], 'the exact date of a file stands for all of it')
    const full = pieces.with(1, { ...pieces[1]!, kind: 'full' })
    t.throws(() => revisionAt(full, 103), /compacted before the next file .* --at=7/)
  },
)

t.test('the end of a file counts where no record says that it came later', async t => {
  t.equal(revisionAt(await dated(t, [10, 100, { 5: 90 }], [20, 200, { 20: 150 }]), 120), 10)
})

t.test('a date in the future does not pass off an old file as that of a later time', async t => {
  const pieces = await dated(
    t,
    [10, 100, { 10: 90 }],
    [20, 9e12, { 20: 190 }],
    [30, 300, { 30: 290 }],
    [40, 400, { 40: 390 }],
  )
  t.equal(revisionAt(pieces, 195), 20)
  t.equal(revisionAt(pieces, 400), 40, 'the date that a restore prints for the other members')
  t.throws(() => revisionAt(pieces, 395), /dates .* are out of order.* --at=20 or --at=40/)
})

t.test('a file with a date in the past is restored by that date, with its own users', async t => {
  const pieces = await dated(
    t,
    [10, 100, { 10: 90 }],
    [20, 200, { 20: 190 }],
    [20, 1, { 20: 190 }],
    [40, 400, { 40: 390 }],
  )
  t.equal(revisionAt(pieces, 1), 20)
  t.equal(chainTo(pieces, 20, 1).at(-1)!.number, 3)
  t.equal(revisionAt(pieces, 150), 10, 'the recorded times leave no doubt')
})

t.test("a user's own file with a number as its name is not part of the backup", async t => {
  const { path, place, take, warnings } = rig(t)
  await take()
  writeFileSync(join(path, '20260301.json'), '{"mine":true}')
  t.strictSame((await inventoryOf(place)).flaws, [])
  t.match(await take(), { number: 2, kind: 'changes' })
  t.strictSame(warnings, [])
  writeFileSync(join(path, '000003.json'), '')
  t.match((await inventoryOf(place)).flaws, [{ number: 3 }], 'the next number may be what is left of a file')
  t.match(await take(), { number: 4 }, 'and is not overwritten')
})

t.test('after two directories have failed in turn, either one restores the next backup', async t => {
  const { path, cluster, take, warnings } = rig(t)
  const paths = ['a', 'b'].map(name => join(path, name))
  const place = new Spread(paths, { data: 1, parity: 1 }, () => undefined)
  await take({ place })
  for (const failing of paths) {
    renameSync(failing, `${failing}.away`)
    writeFileSync(failing, '')
    cluster.revision += 10
    await take({ place })
    rmSync(failing)
    renameSync(`${failing}.away`, failing)
  }
  for (const revision of [40, 50]) {
    cluster.revision = revision
    await take({ place })
  }
  for (const left of paths) {
    const pieces = await piecesIn(new Spread([left], null, () => undefined))
    t.strictSame(chainTo(pieces, 50).map(fileNameOf), ['000003-full.db', '000004-changes.db'])
  }
  t.match(warnings.at(-1), /b has a different 000002-changes.db.*Taking a full backup/)
})

t.test('files from before and after a time with parity can be read beside its shares', async t => {
  const { path, cluster, take, warnings } = rig(t)
  const place = new Spread([`${path}2`, path, `${path}3`], { data: 2, parity: 1 }, problem => t.fail(problem))
  await take()
  t.match(await take({ place }), { kind: 'full' }, 'changes to a whole file would be lost with its directory')
  t.strictSame(warnings, ['000001-full.db was made without parity. Taking a full backup.'])
  await take()
  t.strictSame(await place.examineNotes(false), [])
  for (const name of ['000001-full.db', '000002-full.db', '000003-full.db']) {
    t.strictSame(await place.examine(name, false), [])
    const file = await place.open(name)
    t.ok((await file.read(0, file.size)).equals(cluster.content), name)
    await file.close()
  }
})

t.test('expired shares are removed after a member has gone back to one directory', async t => {
  const { path, place, take } = rig(t)
  await take({ place: new Spread([path, `${path}2`], { data: 1, parity: 1 }, problem => t.fail(problem)) })
  await take()
  await removePieces(place, outdated(await piecesIn(place), 0, Infinity))
  t.strictSame(readdirSync(path), ['000002-full.db', '000002.json'])
})

t.test('a higher parity holds from the next backup on', async t => {
  const { path, take, warnings } = rig(t)
  const paths = ['a', 'b', 'c', 'd'].map(name => join(path, name))
  await take({ place: new Spread(paths.slice(0, 3), { data: 2, parity: 1 }, problem => t.fail(problem)) })
  const place = new Spread(paths, { data: 2, parity: 2 }, problem => t.fail(problem))
  t.match(await take({ place }), { kind: 'full' }, 'changes would be lost with two directories')
  t.match(await take({ place }), { kind: 'changes' })
  t.strictSame(warnings, ['000001-full.db was made with 3 directories and parity 1. Taking a full backup.'])
})

t.test('a file of which the directory has only a share is not called missing', async t => {
  const { path, take, warnings } = rig(t)
  await take({ place: new Spread([path, `${path}2`], { data: 1, parity: 1 }, problem => t.fail(problem)) })
  await take()
  t.strictSame(warnings, [
    `${join(path, '000001-full.db')} was made with parity, and can only be read with its other directories. Taking a full backup.`,
  ])
})
