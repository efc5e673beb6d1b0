import { rangesOverlap } from '@kvorum/model'
import { HOME } from './keys.js'
import type { Emit } from './oracleSteps.js'
import { must } from './properties.js'
import type { Context } from './rules.js'
import { absorbEntry, append, askFor, nameOf, openLeaderOf, setAgent } from './shardSteps.js'
import { ABSORB, type World } from './world.js'

/** The right shard is frozen at any time. The left one absorbs it at any time after that. */
export function mergeSteps(context: Context, world: World, emit: Emit): void {
  const { merge, shards, splits } = context.plan
  if (merge === null || world.shards.length < shards + splits.length) return
  const isFrozen = world.shards[merge.right - 1]!.end.transactions.frozen === true
  if (world.merge === 'new') freezeStep(context, world, merge.right - 1, emit)
  else if (world.merge === 'freezing' && isFrozen) absorbStep(context, world, merge.left - 1, emit)
  const { home, range } = world.shards[HOME]!.end
  must(
    !home!.elsewhere.some(other => rangesOverlap(other, range)),
    () => 'Lease: its home looks for its own keys in another shard, so it can never end',
  )
}

function freezeStep(context: Context, world: World, s: number, emit: Emit): void {
  const i = openLeaderOf(world, s)
  if (i < 0) return
  const agent = world.shards[s]!.agents[i]!
  const leader =
    context.plan.breach === 'freezeNotCounted' ? agent.leader : context.rules.splitProposed(agent.leader)
  emit(`${nameOf(world, s, i)} proposes to freeze`, () => {
    const proposed: World = { ...setAgent(world, s, i, { ...agent, leader }), merge: 'freezing' }
    return append(context, proposed, s, { kind: 'freeze', term: agent.term })
  })
}

function absorbStep(context: Context, before: World, s: number, emit: Emit): void {
  const i = openLeaderOf(before, s)
  if (i < 0) return
  const world: World = { ...before, merge: 'absorbing' }
  const agent = world.shards[s]!.agents[i]!
  const label = `${nameOf(world, s, i)} is to absorb`
  if (context.plan.breach === 'absorbedWithoutRevision') {
    emit(label, () => append(context, world, s, absorbEntry(context, world, agent.term, 0)))
    return
  }
  const leader = context.rules.queueWrite(agent.leader, { write: ABSORB, ranges: [] })
  askFor(
    context,
    setAgent(world, s, i, { ...agent, leader }),
    s,
    i,
    `${label}, and asks for a revision`,
    emit,
  )
}
