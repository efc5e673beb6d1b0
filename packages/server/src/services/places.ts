import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { hostPortIn, type HostPort, type Member } from '@kvorum/model'
import type { ServerConfig } from '../config/config.js'
import { namesHost } from '../config/urls.js'
import { placeOf } from './mayCheck.js'

type Listening = Pick<
  ServerConfig,
  'listenClient' | 'listenHttp' | 'listenMetrics' | 'listenPeer' | 'services'
>

/** Where members of this cluster listen: this one by its flags, the others by the URLs that they tell. */
export function memberPlaces(config: Listening, members: readonly Member[]): ReadonlySet<string> {
  const clients = [...config.listenClient, ...config.listenHttp, ...config.listenMetrics]
  const own = [
    ...clients.flatMap(place => (place.kind === 'address' ? [place] : [])),
    ...config.listenPeer,
    ...config.services.dnsListen,
  ]
  return new Set([...own, ...toldBy(members)].flatMap(placesOf))
}

/** Where members listen on this port whose URLs have names instead of addresses. */
export async function namedPlaces(
  members: readonly Member[],
  port: number,
  resolve: (host: string) => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const named = toldBy(members).filter(place => place.port === port && isIP(place.host) === 0)
  const addresses = await Promise.all(named.map(({ host }) => resolve(host).catch(() => [])))
  return addresses.flat().map(address => placeOf(address, port))
}

const toldBy = (members: readonly Member[]): readonly HostPort[] =>
  members
    .flatMap(({ clientUrls, peerUrls }) => [...clientUrls, ...peerUrls])
    .map(url => hostPortIn(url.replace(/^[a-z]+:\/\//i, '').replace(/\/$/, '')))
    .filter(place => place !== null)

const placesOf = ({ host, port }: HostPort): readonly string[] =>
  hostsOf(host).map(address => placeOf(address, port))

function hostsOf(host: string): readonly string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  if (!namesHost({ host })) return machineAddresses()
  return isIP(host) === 0 ? [] : [host]
}

const machineAddresses = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap(each => (each ?? []).map(({ address }) => address))
