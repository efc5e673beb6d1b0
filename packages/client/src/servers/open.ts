import { channelCredentials, tlsChannelOptions, tlsOf } from '../credentials.js'
import { Endpoint, OwnTarget, parseEndpoint, type Target } from '../endpoint.js'
import { Endpoints } from '../endpoints.js'
import { invalid } from '../error.js'
import { shown } from '../numbers.js'
import type { OwnServer } from '../ownCalls.js'
import type { AnyConnectOptions, Settings } from '../options.js'
import { Discovery } from './discovery.js'
import type { Found } from './srv.js'
import { pickBy, type WeightedStrategy } from './strategy.js'

/** A server by the text of its endpoint. */
export function openerOf(options: AnyConnectOptions, settings: Settings): (text: string) => Target {
  return text => {
    const address = parseEndpoint(text)
    const tls = tlsOf(address, options.tls)
    const channelOptions = { ...tlsChannelOptions(tls), ...options.channelOptions }
    return new Endpoint(address.target, channelCredentials(tls), channelOptions, settings.clock)
  }
}

/** In place of `openerOf`, for a client that must not use the network. */
export function refuserOf({ all }: Endpoints): (text: string) => never {
  return text => {
    throw invalid(`'${text}' is not one of the servers: ${all.map(({ address }) => address).join(', ')}`)
  }
}

/** The servers that the options name. `own`: those in this process, which take their place. */
export function openEndpoints(
  options: AnyConnectOptions,
  settings: Settings,
  own: ReadonlyMap<string, OwnServer> | null = null,
): Endpoints {
  const { endpoints = [], strategy = 'roundRobin', discovery } = options
  const texts = typeof endpoints === 'string' ? endpoints.split(',') : endpoints
  if (!Array.isArray(texts)) throw invalid(`endpoints must be text or an array, not ${shown(texts)}`)
  if (texts.length === 0 && discovery?.srv === undefined) throw invalid('no endpoints')
  const given = texts.map((endpoint): Found => ({ endpoint, weight: null }))
  const opened = openerOf(options, settings)
  const addresses = new Set(texts.map(text => parseEndpoint(text).target))
  const weigh =
    typeof strategy === 'object'
      ? weighBy(strategy, discovery === undefined ? addresses : null)
      : weighAsFound
  const open = (found: Found): Target => opened(found.endpoint)
  const targets = own === null ? given.map(open) : ownTargets(own, settings)
  if (own === null) for (const [at, target] of targets.entries()) weigh(target, given[at]!)
  return new Endpoints(targets, {
    connectTimeoutMs: settings.connectTimeoutMs,
    clock: settings.clock,
    pick: pickBy(strategy, settings.clock),
    discovery:
      discovery === undefined || own !== null
        ? null
        : new Discovery(discovery, given, isSecure(options, texts), settings),
    open,
    weigh,
  })
}

const ownTargets = (own: ReadonlyMap<string, OwnServer>, { clock }: Settings): Target[] =>
  [...own].map(([address, server]) => new OwnTarget(address, server, clock, own.size === 1))

/** Whether TLS was asked for; no discovery is to lead away from it. */
const isSecure = ({ tls = false }: AnyConnectOptions, texts: readonly string[]): boolean =>
  tls !== false || texts.some(text => tlsOf(parseEndpoint(text), tls) !== false)

function weighAsFound(target: Target, { weight }: Found): void {
  target.weight = weight ?? target.weight
}

function weighBy(
  { weights: given }: WeightedStrategy,
  known: ReadonlySet<string> | null,
): typeof weighAsFound {
  const weights = new Map(Object.entries(given).map(([text, weight]) => [parseEndpoint(text).target, weight]))
  for (const address of weights.keys())
    if (known?.has(address) === false)
      throw invalid(`strategy.weights names ${address}, which is not one of the endpoints`)
  return target => void (target.weight = weights.get(target.address) ?? 1)
}
