import {
  decodeInstance,
  hostPortIn,
  isHealthy,
  LIMITS,
  serviceFolders,
  type HostPort,
  type Member,
  type ServiceInstance,
} from '@kvorum/model'
import { isLoopback } from '../config/urls.js'
import type { Edge } from '../edge/edge.js'
import { pagesBelow } from '../services/readFolder.js'
import { placesOf, type Place } from './records.js'
import type { DnsSource } from './responder.js'

/** Whoever asks DNS asks again, or somebody else. */
const ANSWER_MS = 2_000
/** So much is read for one question at most: a folder may hold other things than instances. */
const PAGES_MAX = 16

/** Answers from what this member has, without a leader if need be. `edge`: one that may read all services. */
export const sourceOf = (edge: Edge, zone: string): DnsSource => ({
  service: async service => {
    const instances = await instancesOf(edge, service)
    return instances.length === 0 ? null : placesOf(instances.filter(isHealthy), zone)
  },
  members: (side, secure) => memberPlaces(edge, side, secure),
})

async function instancesOf(edge: Edge, service: string): Promise<readonly ServiceInstance[]> {
  const signal = AbortSignal.timeout(ANSWER_MS)
  const found = await Promise.all(serviceFolders(service).map(folder => instancesIn(edge, folder, signal)))
  return found.flat()
}

async function instancesIn(edge: Edge, folder: string, signal: AbortSignal): Promise<ServiceInstance[]> {
  const instances: ServiceInstance[] = []
  let pages = 0
  for await (const page of pagesBelow(edge, folder, true, signal)) {
    if (!page.ok) throw new Error(page.error.code)
    const found = page.value.kvs.map(({ value }) => decodeInstance(value))
    instances.push(...found.filter(instance => instance !== null))
    if (instances.length >= LIMITS.serviceInstancesMax || ++pages >= PAGES_MAX) break
  }
  return instances
}

/**
 * Members by the URLs that they tell. Clients get those that serve; a new member needs all of them, to know whose cluster it
 * joins.
 */
async function memberPlaces(edge: Edge, side: 'client' | 'peer', secure: boolean): Promise<readonly Place[]> {
  const members = side === 'peer' ? edge.node.members() : await servingMembers(edge)
  const scheme = secure ? 'https://' : 'http://'
  return members
    .flatMap(({ clientUrls, peerUrls }) =>
      side === 'client' ? forOtherMachines(placesIn(clientUrls, scheme)) : placesIn(peerUrls, scheme),
    )
    .map(place => ({ ...place, weight: 1, priority: 0 }))
}

const placesIn = (urls: readonly string[], scheme: string): readonly HostPort[] =>
  urls
    .filter(url => url.startsWith(scheme))
    .map(url => hostPortIn(url.slice(scheme.length).replace(/\/$/, '')))
    .filter(place => place !== null)

/** Without loopback addresses, unless the member has no others. */
function forOtherMachines(places: readonly HostPort[]): readonly HostPort[] {
  const remote = places.filter(place => !isLoopback({ ...place, secure: false }))
  return remote.length > 0 ? remote : places
}

/** Rejects if it knows none: this member may be cut off, and the resolver should ask another. */
async function servingMembers({ overview }: Edge): Promise<readonly Member[]> {
  const voters = (await overview.readyMembers()).filter(({ learner }) => !learner)
  if (voters.length === 0) throw new Error('no member is known to be ready')
  return voters
}
