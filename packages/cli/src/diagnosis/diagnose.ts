import type { ConnectionOptions } from 'node:tls'
import type { ConnectOptions } from '../connection.js'
import { readTls } from '../tlsFiles.js'
import { causeOf, rejectsCertificate, speaksNoTls, speaksTls, wantsCertificate } from './causes.js'
import { placeOf, type Place } from './place.js'
import { isHttp2, probe, type Probe } from './probe.js'

type Asked = Pick<ConnectOptions, 'endpoints' | 'tls' | 'dialTimeoutMs'>

/** More of them say no more, and take no longer. */
const ENDPOINTS_MAX = 16
const TIMEOUT_MS = 2000

/**
 * Why no server can be reached, one reason for each endpoint: the gRPC library says only that it has failed. Asks every one of
 * them once more, by hand.
 */
export async function diagnose(asked: Asked): Promise<string> {
  const timeoutMs = Math.min(asked.dialTimeoutMs, TIMEOUT_MS)
  const few = asked.endpoints.slice(0, ENDPOINTS_MAX)
  const reasons = await Promise.all(few.map(endpoint => reasonAt(endpoint, asked, timeoutMs)))
  const more = asked.endpoints.length - few.length
  const rest = more === 0 ? [] : [`${more} more endpoints`]
  return `no server can be reached (${[...reasons, ...rest].join(', ')})`
}

async function reasonAt(endpoint: string, asked: Asked, timeoutMs: number): Promise<string> {
  const place = placeOf(endpoint, asked.tls)
  if (place === null) return `${endpoint}: this is not a valid host and port`
  const cause = place.isSecure
    ? await secureCause(place, asked, timeoutMs)
    : await plainCause(place, asked, timeoutMs)
  return `${place.address}: ${cause}`
}

async function secureCause(place: Place, asked: Asked, timeoutMs: number): Promise<string> {
  const found = await probe(place, tlsOptions(place, asked), timeoutMs)
  if (found.kind === 'failed') return causeOf(found.error, place, hasCertificate(asked))
  if (found.kind === 'noHandshake') {
    const plain = await probe(place, null, timeoutMs)
    if (plain.kind === 'answered' && isHttp2(plain.first)) return speaksNoTls(place)
  }
  // Some servers refuse a certificate, or the lack of one, by hanging up after the handshake.
  if (found.kind === 'answered' && found.first.length === 0)
    return hasCertificate(asked) ? rejectsCertificate : wantsCertificate
  return generalCause(found, asked)
}

async function plainCause(place: Place, asked: Asked, timeoutMs: number): Promise<string> {
  const found = await probe(place, null, timeoutMs)
  if (found.kind === 'failed' && found.error.code !== 'ECONNRESET') return causeOf(found.error, place, false)
  if (found.kind === 'late' || (found.kind === 'answered' && isHttp2(found.first)))
    return generalCause(found, asked)
  const secure = await probe(place, { rejectUnauthorized: false }, timeoutMs)
  const isSecure =
    secure.kind === 'answered' ||
    (secure.kind === 'failed' && /ALERT|CERTIFICATE/.test(secure.error.code ?? ''))
  return isSecure ? speaksTls(place) : generalCause(found, asked)
}

function generalCause(found: Probe, { dialTimeoutMs }: Asked): string {
  if (found.kind === 'late')
    return `no answer within ${dialTimeoutMs} ms; is the address right, and does a firewall let it through?`
  if (found.kind === 'answered' && isHttp2(found.first))
    return `the connection took more than ${dialTimeoutMs} ms, but the server responds now; try again`
  return 'the program listening there is not a kvorum or etcd server, or this is its peer port and not its client port'
}

const hasCertificate = ({ tls }: Asked): boolean => tls !== null && tls.certFile !== ''

function tlsOptions({ host }: Place, { tls }: Asked): ConnectionOptions {
  const { ca, cert, key, serverName, insecureSkipVerify } = tls === null ? {} : readTls(tls)
  const name = serverName ?? host
  return {
    ...(ca === undefined ? {} : { ca: Buffer.from(ca), allowPartialTrustChain: true }),
    ...(cert === undefined || key === undefined ? {} : { cert: Buffer.from(cert), key: Buffer.from(key) }),
    // An address is no name that TLS could send.
    ...(/^[\d.]+$|:/.test(name) ? {} : { servername: name }),
    rejectUnauthorized: insecureSkipVerify !== true,
  }
}
