import { X509Certificate } from 'node:crypto'
import { checkServerIdentity } from 'node:tls'
import { isSecure, parseUrl } from '../config/urls.js'
import type { TlsConfig } from './config.js'
import type { Material, Pair } from './pem.js'

/** Why others will refuse a certificate that loads without errors, now or soon. */
export interface Doubt {
  readonly pair: Pair
  readonly text: string
}

const SOON_MS = 7 * 24 * 60 * 60 * 1000
const SERVER_AUTH = '1.3.6.1.5.5.7.3.1'
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2'

const NOT_FOR_SERVERS =
  'the certificate does not allow server authentication, so others will refuse it. Issue one with the extended key usage serverAuth'
const NOT_FOR_CLIENTS =
  'the certificate does not allow client authentication, so other members will refuse connections from this one. ' +
  'Issue one with the extended key usage clientAuth, or add one with --peer-client-cert-file'

export function doubtsAbout({ side, caFile }: TlsConfig, { own, dial }: Material, now: number): Doubt[] {
  const doubts = [...new Set([own, dial])].flatMap(pair => expiry(pair, now))
  if (!allows(own, SERVER_AUTH)) doubts.push({ pair: own, text: NOT_FOR_SERVERS })
  if (side === 'peer' && caFile !== null && !allows(dial, CLIENT_AUTH))
    doubts.push({ pair: dial, text: NOT_FOR_CLIENTS })
  return doubts
}

/** Members check the certificate against the host of the URL that they connect to. */
export function uncoveredPeerUrls({ own }: Material, peerUrls: readonly string[]): Doubt[] {
  const certificate = new X509Certificate(own.cert).toLegacyObject()
  return peerUrls.filter(isSecure).flatMap(url => {
    const parsed = parseUrl(url)
    if (!parsed.ok || checkServerIdentity(parsed.value.endpoint.host, certificate) === undefined) return []
    const text = `the certificate is not valid for the host of ${url}, so other members will refuse it. Issue one for that host`
    return [{ pair: own, text }]
  })
}

function expiry(pair: Pair, now: number): Doubt[] {
  const left = pair.notAfter - now
  if (left >= SOON_MS) return []
  return [{ pair, text: left < 0 ? 'the certificate has expired' : 'the certificate expires soon' }]
}

function allows({ cert }: Pair, usage: string): boolean {
  // These are the extended key usages. A certificate without that extension may be used for anything.
  const usages = new X509Certificate(cert).keyUsage as readonly string[] | undefined
  return usages === undefined || usages.includes(usage)
}
