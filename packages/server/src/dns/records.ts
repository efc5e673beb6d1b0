import { isIP } from 'node:net'
import type { Answer } from 'dns-packet'
import { hostPortIn, type HostPort, type ServiceInstance } from '@kvorum/model'
import { nameOfAddress } from './names.js'

/** Somewhere that clients can go. */
export interface Place extends HostPort {
  readonly weight: number
  /** The lowest come first; the others are for when those cannot be reached. */
  readonly priority: number
}

/** Seconds that others may keep an answer: the dead are to be forgotten soon. */
export const TTL_SECONDS = 5
/** Records of one answer. Of more places a part is told, each time another one. */
const RECORDS_MAX = 64
const SERIAL = 1

/** An IP address, too. A name may end in a dot. */
const isName = (host: string): boolean =>
  isIP(host) !== 0 ||
  host
    .replace(/\.$/, '')
    .split('.')
    .every(label => label !== '' && label.length < 64)

/** Where instances are; `zone` is the one that comes first, '' none. What has no host and port is not for DNS. */
export const placesOf = (instances: readonly ServiceInstance[], zone: string): readonly Place[] =>
  instances.flatMap(({ address, weight = 1, zone: own }) => {
    const place = hostPortIn(address)
    return place === null || !isName(place.host)
      ? []
      : [{ ...place, weight, priority: zone === '' || own === zone ? 0 : 1 }]
  })

/** The nearest first, and among those by chance, the heavier ones more often. */
export function ordered(places: readonly Place[], random: () => number): readonly Place[] {
  return places
    .map(place => ({ place, late: -Math.log(1 - random()) / Math.max(place.weight, 1e-9) }))
    .sort((a, b) => a.place.priority - b.place.priority || a.late - b.late)
    .map(({ place }) => place)
}

const addressRecord = (name: string, address: string): Answer => ({
  type: isIP(address) === 4 ? 'A' : 'AAAA',
  name,
  ttl: TTL_SECONDS,
  data: address,
})

/** Hosts and ports, with the addresses of the hosts as far as they are known here. */
export function srvRecords(
  name: string,
  places: readonly Place[],
  domain: string,
): { readonly answers: readonly Answer[]; readonly additionals: readonly Answer[] } {
  const additionals = new Map<string, Answer>()
  const answers = places.slice(0, RECORDS_MAX).map(({ host, port, weight, priority }): Answer => {
    const target = isIP(host) === 0 ? host : nameOfAddress(host, domain)
    if (target !== host) additionals.set(target, addressRecord(target, host))
    return { type: 'SRV', name, ttl: TTL_SECONDS, data: { target, port, weight, priority } }
  })
  return { answers, additionals: [...additionals.values()] }
}

/**
 * Addresses alone. They carry no priority or weight, so only the preferred places are told. Where there are none but names, one of these
 * stands for the others.
 */
export function addressRecords(name: string, type: string, places: readonly Place[]): readonly Answer[] {
  const family = type === 'A' ? 4 : 6
  const near = preferred(places)
  const hosts = new Set(near.map(({ host }) => host).filter(host => isIP(host) === family))
  if (hosts.size > 0) return [...hosts].slice(0, RECORDS_MAX).map(host => addressRecord(name, host))
  const named = near.every(({ host }) => isIP(host) === 0) ? near[0] : undefined
  return named === undefined ? [] : [{ type: 'CNAME', name, ttl: TTL_SECONDS, data: named.host }]
}

/** Of ordered places: the nearest, and of these the ones of weight 0 only if there are no others. */
function preferred(places: readonly Place[]): readonly Place[] {
  const near = places.filter(({ priority }) => priority === places[0]!.priority)
  const weighted = near.filter(({ weight }) => weight > 0)
  return weighted.length > 0 ? weighted : near
}

/** Tells for how long it may be remembered that there is nothing. */
export const authority = (domain: string): Answer => ({
  type: 'SOA',
  name: domain,
  ttl: TTL_SECONDS,
  data: {
    mname: domain,
    rname: `hostmaster.${domain}`,
    serial: SERIAL,
    refresh: 3_600,
    retry: 600,
    expire: 86_400,
    minimum: TTL_SECONDS,
  },
})

/** For whoever asks for everything: RFC 8482. */
export const notEverything = (name: string): Answer => ({
  type: 'HINFO',
  name,
  ttl: 3_600,
  data: { cpu: 'RFC8482', os: '' },
})
