import { Random } from '../determinism/random.js'
import { configuration, type Breach, type Configuration, type Plan } from './configuration.js'
import type { Explored } from './explore.js'
import { KEYS, type Key } from './keys.js'
import {
  attach,
  attachOver,
  END_LEASE,
  END_LEASE_OVER,
  follower,
  sessionWrite,
  sessionWriteOver,
  snapshot,
  split,
  transaction,
} from './plans.js'
import { revisionModel } from './revisionModel.js'
import type { Rules } from './rules.js'
import { wander } from './wander.js'

export function tryCombination(
  rules: Rules,
  seed: number,
  breach: Breach | null = null,
): { plan: Configuration; violation: Explored['violation'] } {
  const random = new Random(seed)
  const plan = { ...randomConfiguration(`seed ${seed}`, random), breach }
  return { plan, violation: wander(revisionModel(rules, plan), random) }
}

/** A combination that nobody has picked by hand, with more ingredients than can be explored to the end. */
export function randomConfiguration(name: string, random: Random): Configuration {
  const layout = randomLayout(random)
  const keys = random.shuffle(KEYS).slice(0, random.int(2, 4))
  const requests = random.pick([plainWrites, leasedWrites, leasedWrites, sessionWrites])(random, keys)
  return withinModel(
    configuration(name, { ...layout, ...requests, ...readers(random, keys), ...faults(random) }),
  )
}

function withinModel(plan: Configuration): Configuration {
  const [first, second] = plan.splits
  // A merge finds its shards by the order of their births, and the model's watchers do not follow it.
  const isInOrder = second === undefined || second.group === first!.group || second.group > plan.shards
  const merge = isInOrder && !plan.watch && !plan.watchFar ? plan.merge : null
  // An orphan asks only once, so its end must not be lost.
  return { ...plan, merge, tails: plan.tails && !plan.coordinatorCrash }
}

const some = <Item>(random: Random, min: number, max: number, make: () => Item): Item[] =>
  Array.from({ length: random.int(min, max) }, make)

const someOf = (random: Random, keys: readonly Key[], min: number): Key[] =>
  random.shuffle(keys).slice(0, random.int(min, 2)).sort()

function randomLayout(random: Random): Plan {
  const shards = random.pick([2, 3] as const)
  /** By group, counted from 1. */
  const starts: string[] = shards === 2 ? ['', 'm'] : ['', 'b', 'm']
  const groupBefore = (key: string): number =>
    starts.indexOf(starts.toSorted().findLast(start => start < key)!) + 1
  const cuts = random.shuffle(['b', 'd', 'y'] as const).filter(cut => !starts.includes(cut))
  const splits = cuts.slice(0, random.int(0, 2)).map(cut => {
    starts.push(cut)
    return split(cut, groupBefore(cut))
  })
  const right = random.int(2, starts.length)
  return {
    shards,
    splits,
    merge: random.chance(0.6) ? { left: groupBefore(starts[right - 1]!), right } : null,
  }
}

const plainWrites = (random: Random, keys: readonly Key[]): Plan => ({
  writes: some(random, 0, 2, () => random.pick(keys)),
  transactions: some(random, 1, 3, () => {
    const writes = someOf(random, keys, 1)
    return transaction(
      writes,
      someOf(random, keys, 0).filter(key => !writes.includes(key)),
    )
  }),
  sharedLocks: random.chance(0.5),
})

const leasedWrites = (random: Random, keys: readonly Key[]): Plan => ({
  attached: someOf(random, keys, 0),
  writes: some(random, 0, 2, () => random.pick([END_LEASE, attach(random.pick(keys))])),
  transactions: random.shuffle([
    ...some(random, 1, 2, () => END_LEASE_OVER),
    ...some(random, 1, 2, () => attachOver(...someOf(random, keys, 1))),
  ]),
})

function sessionWrites(random: Random, keys: readonly Key[]): Plan {
  const key = random.pick(keys)
  return {
    writes: some(random, 0, 2, () => random.pick([END_LEASE, sessionWrite(key)])),
    transactions: [
      ...some(random, 1, 2, () => sessionWriteOver(key)),
      ...some(random, 0, 1, () => END_LEASE_OVER),
    ],
  }
}

const readers = (random: Random, keys: readonly Key[]): Plan => ({
  reads: some(random, 0, 2, () => random.pick([snapshot, follower])(...someOf(random, keys, 1))),
  ...random.pick<Plan>([
    {},
    {},
    { watch: true, watchByLog: random.chance(0.5), snapshots: random.int(0, 1) },
    { watchFar: true },
  ]),
  compact: random.chance(0.2),
})

const faults = (random: Random): Plan => ({
  terms: [1, 2, 3].map(() => random.pick([1, 1, 1, 2, 3])),
  oracleFailover: random.chance(0.2),
  slowCeiling: random.chance(0.2),
  slowRounds: random.chance(0.2),
  tails: random.chance(0.2),
  handBack: random.chance(0.3),
  coordinatorCrash: random.chance(0.2),
  patientShards: random.chance(0.8),
  prepareCopies: random.pick([1, 1, 2]),
  endCopies: random.pick([1, 1, 2]),
  splitCopies: random.pick([1, 1, 2]),
})
