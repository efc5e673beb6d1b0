import type { Cluster } from '../cluster.js'
import { PROBE_KINDS, type Lane, type Outage, type ProbeKind } from './gaps.js'
import type { Fault, Scene } from './kinds.js'
import { historyAt } from './probes.js'
import type { Subject } from './subject.js'
import { missingIn, newestOf, type Version } from './writes.js'

export interface TrialResult {
  readonly outages: Readonly<Record<ProbeKind, Outage>>
  readonly acknowledged: number
  /** What each member's history, or the watch at it, lacks of the acknowledged writes. */
  readonly missing: readonly Missing[]
}

export interface Missing {
  readonly member: number
  readonly where: 'history' | 'watch'
  readonly versions: readonly Version[]
}

/** Service must be steady for so long before a fault, and after it. */
const STEADY_MS = 1_000
const RECOVERY_MS = 60_000
const LOOK_MS = 20

const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

/** One fault, for `holdMs`, until everything at every member has come back; then every acknowledged write is looked for. */
export async function runTrial(subject: Subject, fault: Fault, holdMs: number): Promise<TrialResult> {
  const { cluster, links, probes } = subject
  const ledger = probes.newLedger()
  await steady(subject)
  const leader = await cluster.leader()
  const scene: Scene = { cluster, links, leader, follower: (leader + 1) % cluster.size }
  const down = fault.down(scene)
  probes.gaps.begin()
  await Promise.all([fault.begin(scene), sleep(holdMs)])
  await fault.end(scene)
  await steady(subject)
  const now = performance.now()
  const members = Array.from({ length: cluster.size }, (_, member) => member)
  const serving = members.filter(member => member !== down)
  const outages = PROBE_KINDS.map(kind => [kind, probes.gaps.outage(kind, serving, now)])
  const acknowledged = [...ledger.acknowledged]
  return {
    outages: Object.fromEntries(outages) as TrialResult['outages'],
    acknowledged: acknowledged.length,
    missing: await missingAnywhere(cluster, acknowledged, ledger.told),
  }
}

/** Until every lane has succeeded after now, and again after a while. */
export async function steady({ probes: { gaps } }: Subject): Promise<void> {
  for (const pause of [0, STEADY_MS]) {
    await sleep(pause)
    const since = performance.now()
    await until(
      () => `service, without which are ${gaps.silentSince(since).map(nameOf).join(', ')}`,
      () => gaps.silentSince(since).length === 0,
    )
  }
}

const nameOf = ({ kind, member, range }: Lane): string => `${kind} in range ${range} at n${member + 1}`

async function until(what: () => string, holds: () => boolean): Promise<void> {
  const deadline = performance.now() + RECOVERY_MS
  while (!holds()) {
    if (performance.now() > deadline) throw new Error(`waited ${RECOVERY_MS / 1_000} s for ${what()}`)
    await sleep(LOOK_MS)
  }
}

async function missingAnywhere(
  cluster: Cluster,
  acknowledged: readonly Version[],
  told: readonly (readonly Version[])[],
): Promise<Missing[]> {
  const missing: Missing[] = []
  const newest = newestOf(acknowledged)
  await until(
    () => `all watches to tell of revision ${newest}`,
    () => told.every(versions => (versions.at(-1)?.revision ?? 0) >= newest),
  )
  const first = acknowledged.reduce((least, { revision }) => Math.min(least, revision), Infinity)
  for (const [member, versions] of told.entries()) {
    const history = await historyAt(cluster, member, first, newest)
    missing.push({ member, where: 'history', versions: missingIn(history, acknowledged) })
    missing.push({ member, where: 'watch', versions: missingIn(versions, acknowledged) })
  }
  return missing.filter(({ versions }) => versions.length > 0)
}
