import type { InitialMember, ServerConfig } from '../config/config.js'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import { canonicalHost, hrefOf } from '../config/urls.js'
import { meaningOf } from '../dns/names.js'
import { addressesOf, inTime, lookUpOnce, pauseBefore, type Names, type ServicePlace } from './names.js'
import { endpointOf } from './sameAddress.js'

/** Where the members of a new cluster are written down in DNS. */
export interface DnsDiscovery {
  readonly kind: 'dns'
  readonly domain: string
  /** Behind the names of the services: '' or, for `x`, _etcd-server-x._tcp. */
  readonly suffix: string
}

const SERVICES = [
  { service: 'etcd-server-ssl', secure: true },
  { service: 'etcd-server', secure: false },
] as const

/** With any other code, DNS has not said whether there are records. */
const NO_RECORDS: ReadonlySet<string> = new Set(['ENOTFOUND', 'ENODATA'])

/** The members that DNS names, as etcd reads them: each record is one, and this node is the one at its own advertised address. */
export async function dnsMembers(
  { name, advertisePeerUrls }: ServerConfig,
  discovery: DnsDiscovery,
  names: Names,
): Promise<Parsed<readonly InitialMember[]>> {
  const until = Date.now() + names.withinMs
  const found = await urlsOf(discovery, names, until)
  if (!found.ok) return found
  const own = await ownAmong(found.value, advertisePeerUrls, names, until)
  if (own.length === 0)
    return rejected(
      `--discovery-srv: none of the members in DNS for ${discovery.domain} (${found.value.join(', ')}) ` +
        `has the --initial-advertise-peer-urls of this one (${advertisePeerUrls.join(', ')}).`,
    )
  const others: InitialMember[] = found.value
    .filter(url => !own.includes(url))
    .map((url, at) => ({ name: `${name}-${at}`, peerUrls: [url] }))
  return accepted([{ name, peerUrls: own }, ...others])
}

async function urlsOf(
  { domain, suffix }: DnsDiscovery,
  names: Names,
  until: number,
): Promise<Parsed<readonly string[]>> {
  const urls: string[] = []
  const problems: string[] = []
  let isUnclear = false
  for (const { service, secure } of SERVICES) {
    const record = `_${service}${suffix === '' ? '' : `-${suffix}`}._tcp.${domain}`
    const places = await inTime(names.services(record), until)
    isUnclear ||= typeof places === 'string' && !NO_RECORDS.has(places)
    if (typeof places === 'string') problems.push(`${record}: ${places}`)
    else if (!places.some(isOffered)) problems.push(`${record}: not offered`)
    else
      urls.push(
        ...places
          .filter(isOffered)
          .map(({ name, port }) => hrefOf({ host: hostIn(name, domain), port, secure })),
      )
  }
  if (urls.length > 0) return accepted([...new Set(urls)].sort())
  const details = problems.join('; ')
  return rejected(
    isUnclear
      ? `--discovery-srv: the members of ${domain} cannot be looked up (${details}). Check the name server and the domain.`
      : `--discovery-srv: there are no members in DNS for ${domain} (${details}).`,
  )
}

/** Names in DNS end with a dot, those in URLs do not. */
const hostOf = (name: string): string => name.replace(/\.$/, '').toLowerCase()

/** The DNS server of a member makes up a name for an IP address. The cluster knows only the address. */
function hostIn(name: string, domain: string): string {
  const meaning = meaningOf(hostOf(name), hostOf(domain))
  if (meaning.kind !== 'address') return hostOf(name)
  return canonicalHost(`[${meaning.address}]`) ?? meaning.address
}

/** The target "." means that the service is not offered in this domain (RFC 2782). */
const isOffered = ({ name }: ServicePlace): boolean => hostOf(name) !== ''

/** Those of `urls` that are places of this node. The hosts of others need not be known: they may not have started. */
async function ownAmong(
  urls: readonly string[],
  advertised: readonly string[],
  names: Names,
  until: number,
): Promise<readonly string[]> {
  const places = new Set<string>()
  for (const { host, port, secure } of advertised.map(endpointOf)) {
    const addresses = await addressesOf(host, names, until)
    for (const at of typeof addresses === 'string' ? [] : addresses)
      places.add(hrefOf({ host: at, port, secure }))
  }
  const isOwn = async (url: string): Promise<boolean> => {
    const endpoint = endpointOf(url)
    const addresses = await lookUpOnce(endpoint.host, names, until)
    return typeof addresses !== 'string' && addresses.some(host => places.has(hrefOf({ ...endpoint, host })))
  }
  for (;;) {
    const verdicts = await Promise.all(urls.map(isOwn))
    const own = urls.filter((_, at) => verdicts[at])
    if (own.length > 0 || !(await pauseBefore(until))) return own
  }
}
