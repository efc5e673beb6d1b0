import { decodeShardCommand, type NodeId, type ShardCommand } from '@kvorum/model'
import type { Parcel } from '@kvorum/node'
import type { MiniCluster } from './miniCluster.js'

export type Matcher = (parcel: Parcel, to: NodeId) => boolean

export interface HeldBack {
  /** Lets time pass until there is one. */
  readonly untilCaught: () => void
  /** Delivers them, and holds back no more. */
  readonly release: () => void
}

/** Delays the matching messages between nodes, so that a test can choose the order of events. */
export function holdBack(cluster: MiniCluster, matches: Matcher): HeldBack {
  const { isLost } = cluster
  const held: { parcel: Parcel; to: NodeId; from: NodeId }[] = []
  let isHolding = true
  cluster.isLost = (parcel, to, from) =>
    isHolding && matches(parcel, to) ? held.push({ parcel, to, from }) > 0 : isLost(parcel, to, from)
  return {
    untilCaught: () => cluster.until(() => held.length > 0),
    release: () => {
      isHolding = false
      for (const { parcel, to, from } of held)
        cluster.nodes.find(({ id }) => id === to)!.put({ kind: 'parcels', from, parcels: [parcel] })
    },
  }
}

/** The command that a parcel takes to a shard's leader, if any. */
export function commandIn(parcel: Parcel): ShardCommand | null {
  const request = parcel.kind === 'request' ? parcel.request : null
  return request?.kind === 'write' || request?.kind === 'transaction'
    ? decodeShardCommand(request.command)
    : null
}

export const isCommand =
  (kind: ShardCommand['kind']): Matcher =>
  parcel =>
    commandIn(parcel)?.kind === kind

/** Only the next request for revisions. */
export function nextOracleRequest(): Matcher {
  let seen = 0
  return parcel => parcel.kind === 'request' && parcel.request.kind === 'oracle' && seen++ === 0
}

/** New entries of a group on their way to a node. */
export const entriesTo =
  (node: NodeId, group: number): Matcher =>
  (parcel, to) =>
    to === node && parcel.kind === 'raft' && parcel.group === group && parcel.message.kind === 'append'
