import { isIP } from 'node:net'
import { hostPortIn, SERVICE_WORD, type HostPort } from '@kvorum/model'
import { accepted, rejected, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'

/** Addresses that begin with the same `bits`. */
export interface Network {
  readonly address: string
  readonly bits: number
}

export interface ServicesConfig {
  /** Where services are checked although that is refused by default. */
  readonly checkAllow: readonly Network[]
  /** None: services are checked everywhere else. */
  readonly checkOnly: readonly Network[]
  /** By default where the member stands; '': it is in none. */
  readonly zone: string
  /** None: DNS is not answered. */
  readonly dnsListen: readonly HostPort[]
  /** In small letters, without a dot at its end. */
  readonly dnsDomain: string
}

export function validateServices(values: FlagValues): Parsed<ServicesConfig> {
  const checkAllow = networksOf('--service-check-allow', values['service-check-allow'])
  if (!checkAllow.ok) return checkAllow
  const checkOnly = networksOf('--service-check-only', values['service-check-only'])
  if (!checkOnly.ok) return checkOnly
  const zone = values['service-zone'] || values.zone
  if (zone !== '' && !SERVICE_WORD.test(zone))
    return rejected(`--service-zone must be a single word of at most 63 characters, not "${zone}".`)
  const dnsListen: HostPort[] = []
  for (const given of values['dns-listen']) {
    const place = hostPortIn(given)
    if (place === null || isIP(place.host) === 0)
      return rejected(`--dns-listen: "${given}" must be an IP address and a port, such as 10.0.0.1:53.`)
    dnsListen.push(place)
  }
  const dnsDomain = values['dns-domain'].toLowerCase().replace(/\.$/, '')
  if (!DOMAIN.test(dnsDomain))
    return rejected(`--dns-domain: "${values['dns-domain']}" is not a domain; write for example kvorum.`)
  return accepted({
    checkAllow: checkAllow.value,
    checkOnly: checkOnly.value,
    zone,
    dnsListen,
    dnsDomain,
  })
}

/** Short enough for the names below it. */
const DOMAIN = /^(?=.{1,120}$)[a-z0-9_-]{1,63}(?:\.[a-z0-9_-]{1,63})*$/

function networksOf(flag: string, given: readonly string[]): Parsed<readonly Network[]> {
  const networks: Network[] = []
  for (const each of given) {
    const network = networkIn(each)
    if (network === null)
      return rejected(`${flag}: "${each}" is not a network; write for example 10.0.0.0/8 or fd00::/8.`)
    networks.push(network)
  }
  return accepted(networks)
}

/** A single address is a network, too. */
export function networkIn(text: string): Network | null {
  const [, address = '', digits] = /^([0-9a-f:.]+)(?:\/(\d{1,3}))?$/i.exec(text) ?? []
  const family = isIP(address)
  if (family === 0) return null
  const most = family === 4 ? 32 : 128
  const bits = digits === undefined ? most : Number(digits)
  return bits <= most ? { address, bits } : null
}
