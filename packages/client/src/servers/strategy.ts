import type { CallKind } from '../classify.js'
import type { Clock } from '../clock.js'
import type { Target } from '../endpoint.js'
import { invalid } from '../error.js'
import { shown } from '../numbers.js'
import { checkNames } from '../optionNames.js'
import type { DiscoveryOptions } from './discovery.js'

/**
 * How to choose among the connected, healthy servers for a call that any of them can handle. `roundRobin`: each in
 * turn. `random`: one at random. `leastLatency`: the one that has recently responded fastest, and occasionally another
 * to measure it again. `srvWeights`: according to the weights of the SRV records found through `discovery.srv`.
 *
 * With `pipelining`, up to 128 linearizable single-key reads that start in the same event loop turn all go to one server.
 * A server that fails is skipped for about a second, and for longer after each further failure, up to ten seconds. It
 * must then respond to a probe. If the chosen server does not accept a connection within 250 ms, the call goes to the
 * first other one that does.
 */
export type Strategy = 'roundRobin' | 'random' | 'leastLatency' | 'srvWeights' | WeightedStrategy

export interface WeightedStrategy {
  /**
   * The weight of each endpoint, keyed as in `endpoints`. A server with weight 2 gets twice as many calls as one with
   * the default weight of 1. A server with weight 0 gets calls only if no other is reachable.
   */
  readonly weights: Readonly<Record<string, number>>
}

/** `among`: in turn, and not empty. */
export type Pick = (among: readonly Target[], kind: CallKind) => Target

/** Prime, so that with any number of servers each has its turn to be measured again. */
const MEASURED_AGAIN_EVERY = 31

export function pickBy(strategy: Strategy, clock: Clock): Pick {
  if (typeof strategy === 'object') return byWeight(clock)
  switch (strategy) {
    case 'roundRobin':
      return among => among[0]!
    case 'random':
      return among => among[Math.floor(clock.random() * among.length)]!
    case 'leastLatency':
      return byLatency()
    case 'srvWeights':
      return byWeight(clock)
  }
}

export function byLatency(): Pick {
  let picks = 0
  return (among, kind) => (++picks % MEASURED_AGAIN_EVERY === 0 ? among[0]! : nearest(among, kind))
}

/** One that was never measured comes first. */
function nearest(among: readonly Target[], kind: CallKind): Target {
  let best = among[0]!
  for (const each of among)
    if ((each.standing.latency(kind) ?? 0) < (best.standing.latency(kind) ?? 0)) best = each
  return best
}

function byWeight(clock: Clock): Pick {
  return among => {
    const total = among.reduce((sum, { weight }) => sum + weight, 0)
    let left = clock.random() * total
    return among.find(({ weight }) => (left -= weight) < 0) ?? among[0]!
  }
}

const WORDS: ReadonlySet<unknown> = new Set<Strategy>(['roundRobin', 'random', 'leastLatency', 'srvWeights'])

export function checkStrategy(strategy: Strategy, discovery: DiscoveryOptions | undefined): void {
  if (strategy === 'srvWeights' && discovery?.srv === undefined)
    throw invalid('the strategy srvWeights needs discovery.srv')
  if (WORDS.has(strategy)) return
  if (typeof strategy !== 'object')
    throw invalid(
      `strategy must be one of ${[...WORDS].join(', ')}, or { weights }, not ${JSON.stringify(strategy)}`,
    )
  checkNames('strategy', strategy)
  const { weights } = strategy
  if (typeof weights !== 'object' || weights === null)
    throw invalid(`strategy.weights must be an object, not ${shown(weights)}`)
  for (const [endpoint, weight] of Object.entries(weights))
    if (!(typeof weight === 'number' && weight >= 0 && weight < Infinity))
      throw invalid(`the weight of ${endpoint} must be 0 or more, not ${shown(weight)}`)
}
