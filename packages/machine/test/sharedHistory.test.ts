import t from 'tap'
import {
  encodeShardCommand,
  groupId,
  NO_LEASE,
  pointRange,
  rangeContains,
  stamped,
  toHex,
  utf8,
  type Op,
  type ShardCommand,
  type StoreRow,
  type StoreScan,
} from '@kvorum/model'
import {
  applySplit,
  beginWalk,
  clearScans,
  compactPhysically,
  countAhead,
  createOverlay,
  hasPhysicalCompaction,
  inSnapshot,
  isAllCounted,
  isWalked,
  loadMachine,
  reclaimable,
  runStep,
  snapshotScans,
  walkOn,
  type Machine,
} from '@kvorum/machine'
import { pastKey } from '#src/rows/rowKeys.js'
import { createRandom, type Random } from './random.js'
import { applyNext, checksum, createShard, drive, flush, purge, type Shard } from './shard.js'

const BORDERS = ['b', 'c', 'd']
const NO_BYTES = new Uint8Array(0)

/** Four shards on one store, with one order of revisions. */
class Shards {
  readonly all = [createShard()]
  revision = 1

  constructor() {
    for (const at of BORDERS) {
      const left = this.all.at(-1)!
      const step = { at: utf8(at), right: groupId(this.all.length + 1), epoch: left.machine.epoch + 1 }
      const entry = { index: left.machine.applied + 1, term: 1 }
      const owner = { mayNot: null, left: NO_BYTES, right: NO_BYTES }
      const { right } = applySplit(left.machine, left.overlay, entry, step, owner)
      this.all.push({ ...left, machine: right!, log: [] })
    }
  }

  get machines(): Machine[] {
    return this.all.map(({ machine }) => machine)
  }

  change(key: Uint8Array, value: string | null): void {
    const plain = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
    const op: Op =
      value === null
        ? { kind: 'delete', range: pointRange(key), prevKv: false }
        : { kind: 'put', key, value: utf8(value), ...plain }
    const shard = this.all.find(({ machine }) => rangeContains(machine.range, key))!
    this.#apply(shard, { kind: 'write', op }, ++this.revision)
  }

  /** Puts keys of the last shard in one transaction, behind `idle` operations that change nothing. */
  changeTogether(keys: readonly Uint8Array[], idle: number): void {
    const plain = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
    const nothing: Op = { kind: 'delete', range: pointRange(utf8('dz')), prevKv: false }
    const success = [
      ...Array.from({ length: idle }, () => nothing),
      ...keys.map((key): Op => ({ kind: 'put', key, value: utf8('v'), ...plain })),
    ]
    const op: Op = { kind: 'txn', compares: [], success, failure: [] }
    this.#apply(this.all.at(-1)!, { kind: 'write', op }, ++this.revision)
  }

  compact(shard: number, revision: number): void {
    this.#apply(this.all[shard]!, { kind: 'compact', revision }, revision)
  }

  pageTogether(): void {
    drive(this.all[0]!, compactPhysically(this.machines, this.all[0]!.overlay))
  }

  /** What was only in memory is lost. */
  restart(): void {
    flush(this.all[0]!)
    const overlay = createOverlay()
    for (const shard of this.all) {
      const load = loadMachine({ group: shard.machine.group, checksum })
      shard.machine = runStep(load, need => shard.store.answer(need))!
      shard.overlay = overlay
    }
  }

  dump(): string[] {
    flush(this.all[0]!)
    return this.all[0]!.store.dump()
  }

  #apply(shard: Shard, command: ShardCommand, stamp: number): void {
    shard.log[shard.machine.applied] = stamped(encodeShardCommand(command), stamp)
    const { error } = applyNext(shard)
    if (error !== null) throw new Error(error.code)
  }
}

/** The last shard is rarely written, so that many pages have no row of it. */
function changeSome(worlds: readonly Shards[], random: Random, count: number): void {
  for (let left = count; left > 0; left--) {
    const key = utf8(`${random.chance(0.002) ? 'd' : random.pick(['a', 'b', 'c'])}${random.below(20)}`)
    const value = random.chance(0.2) ? null : 'v'.repeat(random.below(9))
    for (const world of worlds) world.change(key, value)
  }
}

t.test('shards that are compacted together end as they would alone, wherever each one stands', async t => {
  for (let seed = 1; seed <= 8; seed++) {
    const random = createRandom(seed)
    const worlds = [new Shards(), new Shards()] as const
    const [alone, together] = worlds
    for (let round = 0; round < 8; round++) {
      changeSome(worlds, random, 500)
      const revision = alone.revision - random.below(400)
      for (const shard of alone.all.keys()) {
        if (random.chance(0.5)) for (const world of worlds) world.compact(shard, revision)
        if (random.chance(0.3)) together.pageTogether()
      }
      if (random.chance(0.3)) together.restart()
    }
    for (const shard of alone.all) purge(shard)
    while (together.machines.some(hasPhysicalCompaction)) together.pageTogether()
    t.equal(together.dump().join('\n'), alone.dump().join('\n'), `seed ${seed}`)
  }
})

t.test('shards that count ahead and remove late free what the others do, and end the same', async t => {
  for (let seed = 1; seed <= 8; seed++) {
    const random = createRandom(seed)
    const worlds = [new Shards(), new Shards()] as const
    const [prompt, late] = worlds
    const first = late.all[0]!
    for (let round = 0; round < 8; round++) {
      changeSome(worlds, random, 1_000)
      const upTo = new Map(late.machines.map(({ group, compactRevision }) => [group, compactRevision]))
      const removePage = (): unknown =>
        drive(
          first,
          compactPhysically(late.machines, first.overlay, ({ group }) => upTo.get(group)!),
        )
      const countPage = (): unknown => drive(first, countAhead(late.machines, first.overlay))
      for (const shard of prompt.all.keys()) {
        const revision = prompt.revision - random.below(400)
        if (random.chance(0.7)) for (const world of worlds) world.compact(shard, revision)
        random.pick([removePage, countPage])()
      }
      if (random.chance(0.5)) late.restart()
      while (!late.machines.every(each => each.compactRevision === 0 || isAllCounted(each))) countPage()
      for (const shard of prompt.all) purge(shard)
      t.strictSame(late.machines.map(reclaimable), prompt.machines.map(reclaimable), `seed ${seed}`)
      t.ok(late.machines.every(({ group, purge }) => purge.target <= upTo.get(group)!))
    }
    while (late.machines.some(hasPhysicalCompaction)) late.pageTogether()
    t.equal(late.dump().join('\n'), prompt.dump().join('\n'), `seed ${seed}`)
  }
})

const allOf = ({ store }: Shard, scans: readonly StoreScan[]): StoreRow[] =>
  scans.flatMap(scan => store.page({ ...scan, rowsMax: Infinity, bytesMax: Infinity }).rows)

const ownKeys = ({ machine }: Shard, rows: readonly StoreRow[]): string =>
  [...new Set(rows.filter(({ key }) => inSnapshot(machine, key)).map(({ key }) => toHex(key)))].sort().join()

/** One is too long to be remembered, and one has to be escaped. */
const QUIET_KEYS = ['d0', 'd1', 'd2', 'd3', 'd4', 'd\0', 'd'.repeat(300)].map(key => utf8(key))

/** All rows that a walk reads, and those that it leaves to a pass over the shared tables. */
function walked(
  shard: Shard,
  scans: readonly StoreScan[],
  random: Random,
  hasAllVersions = true,
): StoreRow[] {
  const walk = beginWalk(shard.machine, scans, hasAllVersions)
  const size = { rowsMax: random.pick([1, 3, 512]), bytesMax: random.pick([1, 100, 100_000]) }
  const rows: StoreRow[] = []
  while (!isWalked(walk))
    rows.push(...runStep(walkOn(walk, checksum, size), need => shard.store.answer(need)).rows)
  return [...rows, ...allOf(shard, walk.shared)]
}

t.test('a walk finds every row of a shard, wherever its compaction stands', async t => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = createRandom(seed)
    const world = new Shards()
    const wrong: string[] = []
    for (let round = 0; round < 5; round++) {
      for (let burst = 0; burst < 4; burst++) {
        changeSome([world], random, 150)
        for (let left = random.below(6); left > 0; left--)
          world.change(random.pick(QUIET_KEYS), random.chance(0.3) ? null : 'v')
        world.changeTogether(
          QUIET_KEYS.filter(() => random.chance(0.5)),
          random.below(6),
        )
      }
      const revision = world.revision - random.below(500)
      for (const shard of world.all.keys()) if (random.chance(0.4)) world.compact(shard, revision)
      if (random.chance(0.7)) world.pageTogether()
      flush(world.all[0]!)
      for (const shard of world.all) {
        const scans = random.pick([snapshotScans, clearScans])(shard.machine)
        if (ownKeys(shard, walked(shard, scans, random)) !== ownKeys(shard, allOf(shard, scans)))
          wrong.push(`shard ${shard.machine.group} in round ${round}`)
      }
    }
    t.strictSame(wrong, [], `seed ${seed}`)
  }
})

t.test(
  'the walk of a quiet shard skips the history of the others, unless versions may be missing',
  async t => {
    const random = createRandom(1)
    const world = new Shards()
    for (let round = 0; round < 10; round++) {
      world.change(utf8('d'), `${round}`)
      for (let left = 200; left > 0; left--) world.change(utf8('a'), 'v')
    }
    flush(world.all[0]!)
    const quiet = world.all[3]!
    const scans = clearScans(quiet.machine)
    const rows = walked(quiet, scans, random)
    t.ok(rows.every(({ key }) => inSnapshot(quiet.machine, key)))
    t.equal(ownKeys(quiet, rows), ownKeys(quiet, allOf(quiet, scans)))

    const [current] = rows
    quiet.store.write([{ key: current!.key, value: utf8('damaged') }])
    t.equal(ownKeys(quiet, walked(quiet, scans, random)), ownKeys(quiet, rows), 'with a damaged version')
    quiet.store.write([{ key: current!.key, value: null }])
    t.equal(ownKeys(quiet, walked(quiet, scans, random, false)), ownKeys(quiet, rows.slice(1)), 'without one')
  },
)

t.test('a walk finds both changes where a revision has deleted a key and put it again', async t => {
  const world = new Shards()
  for (let left = 500; left > 0; left--) world.change(utf8('a'), 'v')
  const quiet = world.all[3]!
  const key = utf8('d')
  // The same revision is written twice, to get the rows that an older release has restored from etcd.
  world.change(key, 'old')
  world.change(key, null)
  quiet.machine.revision = --world.revision
  world.changeTogether([key], 1)
  world.change(key, 'new')
  flush(quiet)
  const scans = snapshotScans(quiet.machine)
  const rows = walked(quiet, scans, createRandom(1))
  t.equal(rows.filter(row => row.key[0] === 'H'.charCodeAt(0)).length, 4)
  t.equal(ownKeys(quiet, rows), ownKeys(quiet, allOf(quiet, scans)))
})

t.test('a search is given up when its versions take too much memory, which long keys do sooner', async t => {
  const searches = (keyBytes: number): boolean => {
    const { machine } = new Shards().all[1]!
    const walk = beginWalk(machine, clearScans(machine), true)
    const key = Buffer.alloc(keyBytes, 'b')
    const rows = Array.from({ length: 130_000 }, (_, at) => ({ key: pastKey(key, at + 2), value: NO_BYTES }))
    const step = walkOn(walk, checksum, { rowsMax: rows.length, bytesMax: Infinity })
    step.next()
    step.next({ values: [], pages: [{ rows, more: false }] })
    return walk.search !== null
  }
  t.ok(searches(10))
  t.notOk(searches(250))
})
