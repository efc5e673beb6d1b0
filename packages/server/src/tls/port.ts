import type { PeerCertificate, TLSSocket } from 'node:tls'
import type { PortTls } from '../edge/port.js'
import type { Logger } from '../logging.js'
import type { TlsConfig } from './config.js'
import { judgeAllowed } from './judge.js'
import { listenerOptions } from './options.js'
import { judgeRevoked, type RevocationList } from './revocation.js'
import type { CertificateSource } from './source.js'

export interface ClientTls extends PortTls {
  /** What `refusal` goes by at this moment. */
  readonly rules: () => ClientRules
}

/** Plain data, which can be sent to another thread. */
export interface ClientRules {
  readonly config: TlsConfig
  readonly revoked: readonly RevocationList[]
}

/** TLS of the client port. `protocols` are those of HTTP, the one it prefers first; `failed` counts. */
export const portTlsOf = (
  source: CertificateSource,
  protocols: readonly string[],
  logger: Logger,
  failed: () => void,
): ClientTls => ({
  options: () => ({ ...listenerOptions(source), ALPNProtocols: [...protocols] }),
  follow: change => source.follow(change),
  rules: () => rulesOf(source),
  refusal: socket => refusalOf(rulesOf(source), socket),
  onFailure: (remote, problem) => {
    failed()
    logger.debug({ remote, problem }, 'a TLS connection of a client failed')
  },
})

const rulesOf = ({ config, material }: CertificateSource): ClientRules => ({
  config,
  revoked: material.revoked,
})

/** Why a connection whose handshake is done may not be used; null: it may. */
export function refusalOf({ config, revoked }: ClientRules, socket: TLSSocket): string | null {
  // Asked for and verified in the handshake, wherever there is an authority.
  if (config.caFile === null) return null
  return (
    judgeRevoked(revoked, () => socket.getPeerCertificate(true)) ??
    judgeAllowed(config, keptCertificate(socket))
  )
}

/**
 * Every call asks its connection for the certificate, and reading one costs as much as a call. It cannot change:
 * renegotiation is off.
 */
function keptCertificate(socket: TLSSocket): PeerCertificate {
  const certificate = socket.getPeerCertificate()
  Object.defineProperty(socket, 'getPeerCertificate', { value: () => certificate })
  return certificate
}
