import type { DetailedPeerCertificate } from 'node:tls'
import { elementAt, TAG, within, type Element } from './der.js'
import { pemBlocks } from './pemBlocks.js'

/** What an authority says of certificates that are no longer to be believed. */
export interface RevocationList {
  /** The authority's name, as its certificates have it. */
  readonly issuer: string
  /** When a newer list should have taken its place, in Unix milliseconds; Infinity: it does not say. */
  readonly nextUpdate: number
  readonly serials: ReadonlySet<string>
}

/** All lists of a file, in PEM or one in DER. Throws where something else is in it. */
export function readRevocationLists(bytes: Buffer): readonly RevocationList[] {
  const blocks = pemBlocks(bytes).filter(({ label }) => label === 'X509 CRL')
  return blocks.length === 0 ? [readList(bytes)] : blocks.map(({ der }) => readList(der))
}

/** RFC 5280, section 5.1: version, algorithm, issuer, this update, next update, revoked certificates. */
function readList(der: Buffer): RevocationList {
  const list = insideOf(der, elementAt(der, 0, der.length))
  const fields = [...within(der, list)]
  if (fields[0]?.tag === TAG.integer) fields.shift()
  const [, issuer, thisUpdate, ...rest] = fields
  if (issuer?.tag !== TAG.sequence || !isTime(thisUpdate)) throw new Error('no revocation list')
  const next = isTime(rest[0]) ? rest.shift() : undefined
  const serials = new Set<string>()
  if (rest[0]?.tag === TAG.sequence)
    for (const entry of within(der, rest[0])) serials.add(serialOf(der, insideOf(der, entry)))
  return {
    issuer: nameOf(der, issuer),
    nextUpdate: next === undefined ? Infinity : timeOf(der, next),
    serials,
  }
}

/**
 * Why the bearer of a certificate, which is verified, is turned away; null: no list names it or one of the authorities
 * above it. `read` gets the certificate with them, which costs something.
 */
export function judgeRevoked(
  lists: readonly RevocationList[],
  read: () => DetailedPeerCertificate,
): string | null {
  if (lists.length === 0) return null
  const certificate = read()
  const own = identityOf(certificate.raw)
  // As in etcd, which does not ask whose the list is: it may be made by another authority than the certificate.
  if (lists.some(({ serials }) => serials.has(own.serial))) return 'its certificate is revoked'
  // Authorities often begin to count anew, so that one and its first client have the same number.
  const isRevoked = ({ raw }: DetailedPeerCertificate): boolean => {
    const { issuer, serial } = identityOf(raw)
    return lists.some(list => list.issuer === issuer && list.serials.has(serial))
  }
  return authoritiesOf(certificate).some(isRevoked) ? 'the issuer of its certificate has been revoked' : null
}

/** From the one that signed it up; the last one has signed itself, or is not known. */
function authoritiesOf(certificate: DetailedPeerCertificate): readonly DetailedPeerCertificate[] {
  const found: DetailedPeerCertificate[] = []
  let at = certificate
  for (;;) {
    const next = at.issuerCertificate as DetailedPeerCertificate | undefined
    if (next === undefined || next === at || found.includes(next)) return found
    found.push(next)
    at = next
  }
}

/** RFC 5280, section 4.1: version, serial number, algorithm, issuer. */
function identityOf(der: Buffer): { readonly issuer: string; readonly serial: string } {
  const fields = [...within(der, insideOf(der, elementAt(der, 0, der.length)))]
  if (fields[0]?.tag === TAG.version) fields.shift()
  const [serial, , issuer] = fields
  return { issuer: nameOf(der, issuer!), serial: hexOf(der, serial!) }
}

/** The first value of a sequence. */
function insideOf(der: Buffer, sequence: Element): Element {
  if (sequence.tag !== TAG.sequence) throw new Error('no sequence')
  return elementAt(der, sequence.content, sequence.end)
}

function serialOf(der: Buffer, serial: Element): string {
  if (serial.tag !== TAG.integer) throw new Error('no serial number')
  return hexOf(der, serial)
}

/** Zeros in front are only there for the sign. */
const hexOf = (der: Buffer, { content, end }: Element): string =>
  der.toString('hex', content, end).replace(/^(?:00)+/, '')

const nameOf = (der: Buffer, { start, end }: Element): string => der.toString('latin1', start, end)

const isTime = (element: Element | undefined): boolean =>
  element?.tag === TAG.utcTime || element?.tag === TAG.time

/** YYMMDDhhmmssZ until 2049, YYYYMMDDhhmmssZ after that. */
function timeOf(der: Buffer, { tag, content, end }: Element): number {
  const text = der.toString('latin1', content, end)
  const full = tag === TAG.time ? text : `${text < '5' ? '20' : '19'}${text}`
  return Date.parse(full.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'))
}
