import type { NodeId } from '@kvorum/model'
import { crowdIn } from '../zones.js'
import type { BalancePolicy, BalanceReason, BalanceShard, BalanceStep } from './cluster.js'
import { bestTarget, carriesLess, hasQuorum, isDead, isPresent, zonesBeside, type Loads } from './loads.js'

type Move = Extract<BalanceStep, { kind: 'move' }>

/**
 * What is wrong with one shard, worst first: a replica on a node that is dead or gone, too few, one on a node that
 * is leaving, too many. A replica goes only where its place is taken by another, so that a shard never counts on
 * fewer than it had; without a place for it, it stays.
 */
export function mendShard(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  if (!hasQuorum(shard, loads)) return null
  const lost = replaceLost(shard, loads, policy)
  // A move whose target is lost would never end: it goes on to another one.
  if (lost !== null || !shard.settled) return lost
  return addMissing(shard, loads, policy) ?? vacate(shard, loads, policy) ?? dropSpare(shard, loads, policy)
}

function replaceLost(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  for (const from of shard.replicas) {
    const load = loads.get(from)
    if (load !== undefined && !isDead(load.node, policy)) continue
    const move = elsewhere(shard, from, load === undefined ? 'nodeGone' : 'nodeDead', loads, policy)
    if (move !== null) return move
  }
  return null
}

function addMissing(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  if (shard.replicas.length >= policy.replicas) return null
  return elsewhere(shard, null, 'tooFewReplicas', loads, policy)
}

function vacate(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  const from = shard.replicas.find(node => loads.get(node)?.node.draining === true)
  if (from === undefined) return null
  // With one too many the leaving one is the one to go: nothing need be copied.
  if (shard.replicas.length > policy.replicas) return without(shard, from, 'nodeDraining', loads)
  return elsewhere(shard, from, 'nodeDraining', loads, policy)
}

/** One in the fullest zone goes, of these the one whose node carries most; who is there stays as long as others can go. */
function dropSpare(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  if (shard.replicas.length <= policy.replicas) return null
  const followers = shard.replicas.filter(node => node !== shard.leader)
  const gone = followers.filter(node => !loads.has(node))
  const away = followers.filter(node => !isThere(node, loads))
  const among = [gone, away].find(nodes => nodes.length > 0) ?? followers
  const worst = mostCrowded(shard, among, loads)
  return worst === null ? null : without(shard, worst.node, 'tooManyReplicas', loads)
}

const isThere = (node: NodeId, loads: Loads): boolean => {
  const load = loads.get(node)
  return load !== undefined && isPresent(load.node)
}

/** Of these replicas of the shard the one with most others in its zone, and of equals the one that is missed least. */
function mostCrowded(
  shard: BalanceShard,
  among: readonly NodeId[],
  loads: Loads,
): { readonly node: NodeId; readonly crowd: number } | null {
  let most: { node: NodeId; crowd: number } | null = null
  for (const node of among) {
    const crowd = crowdIn(loads.get(node)?.node.zone ?? '', zonesBeside(shard, node, loads))
    if (most === null || crowd > most.crowd || (crowd === most.crowd && isWorse(node, most.node, loads)))
      most = { node, crowd }
  }
  return most
}

/** It is away while the other one is there, or else its node carries more. */
function isWorse(a: NodeId, b: NodeId, loads: Loads): boolean {
  const [left, right] = [loads.get(a), loads.get(b)]
  if (left === undefined || right === undefined) return left === undefined && right !== undefined
  const [leftPresent, rightPresent] = [isPresent(left.node), isPresent(right.node)]
  return leftPresent === rightPresent ? carriesLess(right, left) : !leftPresent
}

/**
 * A replica moves from a zone with several to one with at least two fewer, so that as few as possible are lost together. Its
 * leader stays: where there are several, another one can go.
 */
export function spreadShard(shard: BalanceShard, loads: Loads, policy: BalancePolicy): Move | null {
  if (!shard.settled || !hasQuorum(shard, loads)) return null
  const followers = shard.replicas.filter(node => node !== shard.leader)
  const from = mostCrowded(shard, followers, loads)
  if (from === null || from.crowd === 0) return null
  const target = bestTarget(shard, from.node, loads, policy)
  if (target === null || target.node.slow) return null
  const isBetter = crowdIn(target.node.zone, zonesBeside(shard, from.node, loads)) < from.crowd
  if (!isBetter) return null
  return { kind: 'move', group: shard.group, from: from.node, to: target.node.node, reason: 'zonesUneven' }
}

/** Only where those who stay are still enough of what they will be. */
function without(shard: BalanceShard, from: NodeId, reason: BalanceReason, loads: Loads): Move | null {
  const left = { ...shard, replicas: shard.replicas.filter(node => node !== from) }
  if (left.replicas.length === 0 || !hasQuorum(left, loads)) return null
  return { kind: 'move', group: shard.group, from, to: null, reason }
}

function elsewhere(
  shard: BalanceShard,
  from: NodeId | null,
  reason: BalanceReason,
  loads: Loads,
  policy: BalancePolicy,
): Move | null {
  const target = bestTarget(shard, from, loads, policy)
  return target === null ? null : { kind: 'move', group: shard.group, from, to: target.node.node, reason }
}
