import type { TLSSocket } from 'node:tls'
import { otherScheme, type Place } from './place.js'

/** What the errors of sockets and of TLS mean to who typed the endpoint; each is the end of a sentence. */

const OF_SOCKETS: Readonly<Record<string, (place: Place) => string>> = {
  ECONNREFUSED: () => 'connection refused; is the server running?',
  ENOENT: () => 'there is no such socket file; is the server running?',
  EACCES: () => 'permission denied for this user',
  ENOTFOUND: place => `there is no host ${place.host}; is the name right?`,
  EAI_AGAIN: place => `the name ${place.host} cannot be resolved right now; is the network up?`,
  EHOSTUNREACH: () => 'no route to that host',
  ENETUNREACH: () => 'that network is unreachable',
}

const UNKNOWN_AUTHORITY =
  'its certificate is signed by an authority that is not trusted here; pass the right one with --cacert'

const OF_CERTIFICATES: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'its certificate has expired',
  CERT_NOT_YET_VALID: 'its certificate is not valid yet; is the clock of this machine right?',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  CERT_SIGNATURE_FAILURE: UNKNOWN_AUTHORITY,
  CERT_REVOKED: 'its certificate has been revoked',
}

/** A server that does not speak TLS answers a greeting in it with anything else. */
const NOT_TLS = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|HTTP_REQUEST|UNEXPECTED_MESSAGE|RECORD_LAYER/

const CERTIFICATE_WANTED = /CERTIFICATE_REQUIRED|HANDSHAKE_FAILURE/
const CERTIFICATE_REFUSED = /ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_|UNSUPPORTED_CERTIFICATE)/

export const speaksNoTls = (place: Place): string => `it does not use TLS; use ${otherScheme(place)}`
export const speaksTls = (place: Place): string => `it uses TLS; use ${otherScheme(place)}`
export const wantsCertificate = 'it requires a client certificate; pass one with --cert and --key'
export const rejectsCertificate =
  'it rejects the certificate given with --cert; check its authority, its dates, and that it allows client authentication'

/** The cause behind an error of the system or of TLS. */
export function causeOf(error: NodeJS.ErrnoException, place: Place, showsCertificate: boolean): string {
  const { code = '', message } = error
  const ofSocket = OF_SOCKETS[code]
  if (ofSocket !== undefined) return ofSocket(place)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return `its certificate is for other names (${namesIn(error)})`
  const ofCertificate = OF_CERTIFICATES[code]
  if (ofCertificate !== undefined) return ofCertificate
  if (CERTIFICATE_REFUSED.test(code) && showsCertificate) return rejectsCertificate
  if (CERTIFICATE_WANTED.test(code) || CERTIFICATE_REFUSED.test(code)) return wantsCertificate
  if (NOT_TLS.test(code)) return speaksNoTls(place)
  return code === '' || message.includes(code) ? message : `${message}, ${code}`
}

type WithCertificate = { readonly cert?: ReturnType<TLSSocket['getPeerCertificate']> }

const namesIn = (error: Error): string => {
  const { cert } = error as WithCertificate
  return cert?.subjectaltname ?? String(cert?.subject?.CN ?? 'none')
}
