import { addMember, merge, moveReplica, removeMember, split } from './changes.js'
import * as faults from './faults.js'
import type { Nemesis, Target } from './nemesis.js'
import { settableClock } from './rig/clock.js'
import { olderProgram } from './rig/olderRelease.js'
import type { RigOptions } from './rig/rig.js'
import { inEveryShard, inShard, SPLIT_KEYS } from './workloads/keys.js'

/** Goes through its faults at least once, and continues for at least `ms`. */
type Schedule = (nemesis: Nemesis, ms: number) => Promise<void>

export interface Scenario extends RigOptions {
  readonly schedule: Schedule
}

async function repeatFor(ms: number, pass: (number: number) => Promise<void>): Promise<void> {
  const end = performance.now() + ms
  for (let number = 0; number === 0 || performance.now() < end; number++) await pass(number)
}

/** First with one shard, then with three: revisions, reads, leases and watches work differently in the two. */
const beforeAndAfterSplits =
  (pass: (nemesis: Nemesis) => Promise<void>): Schedule =>
  async (nemesis, ms) => {
    await repeatFor(ms / 2, () => pass(nemesis))
    for (const key of SPLIT_KEYS) nemesis.report(await split(nemesis.rig, key))
    await repeatFor(ms / 2, () => pass(nemesis))
  }

const strikes = (...list: readonly (readonly [faults.Fault, Target])[]): Schedule =>
  beforeAndAfterSplits(async nemesis => {
    for (const [fault, target] of nemesis.random.shuffle(list)) await nemesis.strike(fault, target)
  })

const strikesOn = (fault: faults.Fault, ...targets: readonly Target[]): Schedule =>
  strikes(...targets.map(target => [fault, target] as const))

const PROCESS_FAULTS = [faults.kill, faults.losePower, faults.pauseProcess]

const anyFault = (random: Nemesis['random']): faults.Fault =>
  random.pick([...PROCESS_FAULTS, faults.cutIncoming, faults.cutOutgoing])

async function replaceLeader(nemesis: Nemesis): Promise<void> {
  const { rig, random } = nemesis
  const leader = await rig.leader()
  const others = rig.cluster.others(leader)
  for (const change of [removeMember, addMember])
    await nemesis.interrupt(() => change(rig, leader), random.pick(PROCESS_FAULTS), random.pick(others))
}

const reshard: Schedule = async (nemesis, ms) => {
  const { rig, random } = nemesis
  await repeatFor(ms, async pass => {
    for (const key of pass === 0 ? SPLIT_KEYS : [inShard(pass, `set/${pass}`)]) {
      await nemesis.interrupt(() => split(rig, key), anyFault(random), await rig.leader())
      await nemesis.interrupt(
        () => moveReplica(rig, random.stream(key)),
        anyFault(random),
        random.pick(rig.cluster.nodes),
      )
    }
  })
}

/** For a hundred shards; most borders cut through the keys of a workload. */
const BORDERS = [
  ...SPLIT_KEYS,
  ...['b', 'c', 'd', 'f'].map(letter => `bank/account/${letter}`),
  ...[1, 2, 6].map(number => `watch/key-${number}`),
  ...['lease', 'list', 'lock', 'register', 'session', 'set'].flatMap(name =>
    [1, 2, 3, 5, 7].flatMap(number => inEveryShard(`${name}/${number}`)),
  ),
]
const CHANGES_PER_FAULT = 9

/** Up to a hundred shards and back to one, again and again. Only the first round is always finished: one takes minutes. */
const splitAndMerge: Schedule = async (nemesis, ms) => {
  const { rig, random } = nemesis
  const end = performance.now() + ms
  await repeatFor(ms, async pass => {
    for (const change of [split, merge])
      for (const [at, key] of random.shuffle(BORDERS).entries()) {
        if (pass > 0 && performance.now() >= end) return
        if ((at + 1) % CHANGES_PER_FAULT !== 0) await change(rig, key)
        else await nemesis.interrupt(() => change(rig, key), anyFault(random), random.pick(rig.cluster.nodes))
      }
  })
}

/** After each member the leader is paused, which forces an election among that mix of releases. */
const rollingUpgrade: Schedule = async (nemesis, ms) => {
  const { nodes } = nemesis.rig.cluster
  for (const node of nemesis.random.shuffle(nodes)) {
    await nemesis.strike(faults.upgrade, node)
    await repeatFor(ms / nodes.length, () => nemesis.strike(faults.pauseProcess, 'leader'))
  }
}

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  links: {
    schedule: strikes(
      [faults.cutOneLink, 'leader'],
      [faults.cutIncoming, 'leader'],
      [faults.cutOutgoing, 'leader'],
    ),
  },
  pause: { schedule: strikesOn(faults.pauseProcess, 'leader', 'follower', 'all') },
  kill: { schedule: strikesOn(faults.kill, 'leader', 'follower', 'all') },
  power: { schedule: strikesOn(faults.losePower, 'leader', 'follower', 'all') },
  'full-disk': { schedule: strikesOn(faults.fillDisk, 'leader', 'follower', 'all') },
  'failing-disk': {
    schedule: strikes(
      [faults.failDisk, 'leader'],
      [faults.failLogWrites, 'leader'],
      [faults.failSyncs, 'follower'],
      [faults.takeLastSpace, 'leader'],
    ),
  },
  clocks: { env: settableClock, schedule: strikesOn(faults.shiftClock, 'leader', 'all') },
  members: { schedule: beforeAndAfterSplits(replaceLeader) },
  shards: { nodes: 4, flags: ['--replicas=3'], schedule: reshard },
  merges: { schedule: splitAndMerge },
  upgrade: { founder: olderProgram, schedule: rollingUpgrade },
  'upgrade-shards': {
    founder: olderProgram,
    flags: [`--initial-split-keys=${SPLIT_KEYS.join()}`],
    schedule: rollingUpgrade,
  },
}
