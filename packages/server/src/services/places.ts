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
  const told = members
    .flatMap(({ clientUrls, peerUrls }) => [...clientUrls, ...peerUrls])
    .map(url => hostPortIn(url.replace(/^[a-z]+:\/\//i, '').replace(/\/$/, '')))
    .filter(place => place !== null)
  return new Set([...own, ...told].flatMap(placesOf))
}

const placesOf = ({ host, port }: HostPort): readonly string[] =>
  hostsOf(host).map(address => placeOf(address, port))

function hostsOf(host: string): readonly string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  if (!namesHost({ host })) return machineAddresses()
  return isIP(host) === 0 ? [] : [host]
}

const machineAddresses = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap(each => (each ?? []).map(({ address }) => address))
