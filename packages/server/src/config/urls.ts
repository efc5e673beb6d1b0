import { isIP } from 'node:net'
import { accepted, rejected, type Parsed } from './flag.js'

/** Where a listener binds. Port 0 asks the system for a free one. */
export interface Endpoint {
  readonly host: string
  readonly port: number
  /** The URL says https. */
  readonly secure: boolean
}

/** Where clients are answered: at an address of this machine, or at a socket that is a file. */
export type ClientPlace =
  | ({ readonly kind: 'address' } & Endpoint)
  | { readonly kind: 'file'; readonly path: string; readonly secure: boolean }

/** A URL of a node: scheme, host and port, nothing else. The result is its canonical text and its parts. */
export interface NodeUrl {
  readonly href: string
  readonly endpoint: Endpoint
}

export interface ClientUrl {
  readonly href: string
  readonly place: ClientPlace
}

/** Hosts that mean "every interface": others cannot dial them. */
const UNSPECIFIED = new Set(['0.0.0.0', '::'])
export const namesHost = ({ host }: Pick<Endpoint, 'host'>): boolean => !UNSPECIFIED.has(host)

export function parseUrl(given: string): Parsed<NodeUrl> {
  const match = /^([a-z][a-z0-9+.-]*):\/\/(\[[0-9a-f:.]+\]|[^/:?#@[\]]*):([0-9]{1,5})(\/?)$/i.exec(given)
  if (match === null)
    return rejected(`"${given}" must be scheme, host and port only, such as http://10.0.0.1:2379.`)
  const [, givenScheme, givenHost, digits] = match as unknown as [string, string, string, string]
  const scheme = givenScheme.toLowerCase()
  if (scheme !== 'http' && scheme !== 'https')
    return rejected(`"${given}": the scheme must be http or https.`)
  const host = canonicalHost(givenHost)
  if (host === null) return rejected(`"${given}" contains an invalid IPv6 address.`)
  if (host === '') return rejected(`"${given}" has no host; use 0.0.0.0 for all interfaces.`)
  const port = Number(digits)
  if (port > 65_535) return rejected(`"${given}": the highest port is 65535.`)
  const endpoint = { host, port, secure: scheme === 'https' }
  return accepted({ href: hrefOf(endpoint), endpoint })
}

/** Canonical: what is the same address is the same text. */
export const hrefOf = ({ host, port, secure }: Endpoint): string =>
  `${secure ? 'https' : 'http'}://${hostPortOf({ host, port })}`

export const hostPortOf = ({ host, port }: Pick<Endpoint, 'host' | 'port'>): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`

/** In small letters, and an IPv6 address in its shortest form; null: what is in brackets is none. */
export function canonicalHost(given: string): string | null {
  if (!given.startsWith('[')) return given.toLowerCase()
  if (isIP(given.slice(1, -1)) !== 6) return null
  return new URL(`http://${given}`).hostname.slice(1, -1)
}

/** A listener binds to an address, not to a name that DNS may move. */
export function parseListenUrl(given: string): Parsed<NodeUrl> {
  const url = parseUrl(given)
  if (!url.ok) return url
  const { host } = url.value.endpoint
  return host === 'localhost' || isIP(host) !== 0
    ? url
    : rejected(`"${given}": a listener needs an IP address or localhost.`)
}

/** Of the path of a socket. Longer ones would be cut off, and the file have another name. */
const SOCKET_PATH_MAX = process.platform === 'linux' ? 107 : 103

/** As etcd writes it: all behind `unix://` is the path, so that unix://localhost:2379 is a file in the working directory. */
function parseFileUrl(given: string): Parsed<ClientUrl> | null {
  const match = /^(unixs?):\/\/(.*)$/i.exec(given)
  if (match === null) return null
  const [, scheme, path] = match as unknown as [string, string, string]
  if (path === '') return rejected(`"${given}" has no file name; write for example unix:///run/kvorum.sock.`)
  if (Buffer.byteLength(path) > SOCKET_PATH_MAX)
    return rejected(`"${given}": the path of a socket can have ${SOCKET_PATH_MAX} bytes.`)
  const secure = scheme.toLowerCase() === 'unixs'
  return accepted({ href: `${secure ? 'unixs' : 'unix'}://${path}`, place: { kind: 'file', path, secure } })
}

const atAddress = ({ href, endpoint }: NodeUrl): ClientUrl => ({
  href,
  place: { kind: 'address', ...endpoint },
})

/** For what only asks for host and scheme: whoever dials a file is on this machine. */
export const nodeUrlOf = (place: ClientPlace): NodeUrl => {
  const { host, port, secure } = place.kind === 'file' ? { host: 'localhost', port: 0, ...place } : place
  return { href: hrefOf({ host, port, secure }), endpoint: { host, port, secure } }
}

export const isSecure = (href: string): boolean => href.startsWith('https:')

/** Where clients are to be answered. */
export function parseClientListenUrl(given: string): Parsed<ClientUrl> {
  const file = parseFileUrl(given)
  if (file !== null) return file
  const url = parseListenUrl(given)
  return url.ok ? accepted(atAddress(url.value)) : url
}

/** What clients are told; those of this machine can dial a file. */
export function parseAdvertisedClientUrl(given: string): Parsed<ClientUrl> {
  const file = parseFileUrl(given)
  if (file !== null) return file
  const url = parseUrl(given)
  return url.ok ? accepted(atAddress(url.value)) : url
}

/** Others can dial it: a host and a port. */
export function parseAdvertisedUrl(given: string): Parsed<NodeUrl> {
  const url = parseUrl(given)
  if (!url.ok) return url
  return namesHost(url.value.endpoint)
    ? url
    : rejected(`"${given}" cannot be advertised: others cannot connect to it.`)
}

/** Nobody but this machine can reach it. */
export const isLoopback = ({ host }: Endpoint): boolean =>
  host === 'localhost' || host === '::1' || host.startsWith('127.')

/** Of the same port: whoever listens at `one` answers what is sent to `other`, too. */
function covers(one: Endpoint, other: Endpoint): boolean {
  if (one.port !== other.port || one.port === 0 || one.secure !== other.secure) return false
  if (one.host === other.host || !namesHost(one)) return true
  return one.host === 'localhost' && (other.host === '127.0.0.1' || other.host === '::1')
}

/** They cannot both be bound. */
export const collide = (one: Endpoint, other: Endpoint): boolean =>
  covers(one, { ...other, secure: one.secure }) || covers(other, { ...one, secure: other.secure })

/** Without those that another one answers for: they could not be bound beside it. */
export function withoutCovered(endpoints: readonly Endpoint[]): readonly Endpoint[] {
  const kept: Endpoint[] = []
  for (const endpoint of endpoints) {
    if (kept.some(other => covers(other, endpoint))) continue
    kept.splice(0, Infinity, ...kept.filter(other => !covers(endpoint, other)), endpoint)
  }
  return kept
}
