import t from 'tap'
import {
  encodeShardCommand,
  groupId,
  NO_LEASE,
  pointRange,
  rangeContains,
  stamped,
  utf8,
  type Op,
  type ShardCommand,
} from '@kvorum/model'
import {
  applySplit,
  compactPhysically,
  createOverlay,
  hasPhysicalCompaction,
  loadMachine,
  runStep,
  type Machine,
} from '@kvorum/machine'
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
