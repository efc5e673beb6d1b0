import {
  decodeShardCommand,
  isPoint,
  isPrepare,
  LIMITS,
  unpooledCopy,
  type ClientRequest,
  type KeyRange,
  type Millis,
} from '@kvorum/model'
import type { Group } from '../state/state.js'

/**
 * How many single-key requests a shard's leader has had since its last report, and a sample of their keys: every n-th one,
 * thinned by half whenever there are too many. They are counted only with the oracle, because then reads ask the leader too.
 * Reads that a replica serves by itself are not counted, and reads that share a request count once.
 */
export interface Demand {
  requests: number
  keys: Uint8Array[]
  /** One of so many requests is sampled. */
  stride: number
  /** Of the requests before these; null: there was none. */
  readonly lastMiddle: Middle | null
}

/** A key that has roughly halved the requests of every report since then. */
export interface Middle {
  readonly key: Uint8Array
  readonly since: Millis
  /** Keys that had a quarter and three quarters of the requests in front of them then. */
  readonly low: Uint8Array
  readonly high: Uint8Array
}

export const createDemand = (lastMiddle: Middle | null = null): Demand => ({
  requests: 0,
  keys: [],
  stride: 1,
  lastMiddle,
})

/** Of what a shard's leader is asked. */
export function noteDemand({ demand, revisions }: Group, request: ClientRequest): void {
  if (revisions === null) return
  const range = firstRangeOf(request)
  if (range === undefined || !isPoint(range)) return
  if (demand.requests++ % demand.stride !== 0) return
  if (demand.keys.length >= LIMITS.sampledKeysMax) {
    demand.keys = demand.keys.filter((_, at) => at % 2 === 0)
    demand.stride *= 2
  }
  // A copy: the key is a part of a request that may be large.
  demand.keys.push(unpooledCopy(range.start.subarray(0, LIMITS.middleKeyBytesMax)))
}

/** A transaction over several shards counts once in each shard whose keys it locks. So does a write whose lease is elsewhere. */
function firstRangeOf(request: ClientRequest): KeyRange | undefined {
  if (request.kind === 'write' || request.kind === 'resolve') return request.ranges[0]
  if (request.kind !== 'transaction' || !isPrepare(request.command)) return undefined
  const command = decodeShardCommand(request.command)
  return command.kind === 'prepare' ? command.prepare.locks[0] : undefined
}
