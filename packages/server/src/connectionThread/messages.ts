import type { AddressInfo } from 'node:net'
import type { TlsOptions } from 'node:tls'
import type { ClientPlace } from '../config/urls.js'
import type { PortOptions, Protocol } from '../edge/port.js'
import type { ClientRules } from '../tls/port.js'

/** What the main thread tells the connection thread. Ports are numbered by the main thread. */
export type Order =
  | { readonly kind: 'certificates'; readonly certificates: Certificates }
  | {
      readonly kind: 'listen'
      readonly port: number
      readonly place: ClientPlace
      readonly options: PortOptions
    }
  | { readonly kind: 'stopListening'; readonly port: number }
  /** Cuts all connections, and ends the thread. */
  | { readonly kind: 'close' }

export interface Certificates {
  readonly options: TlsOptions
  readonly rules: ClientRules
}

/** What the connection thread tells the main thread. */
export type Report =
  | { readonly kind: 'listening'; readonly port: number; readonly addresses: readonly AddressInfo[] }
  /** `code`: of the system's error. */
  | { readonly kind: 'cannotListen'; readonly port: number; readonly code: string | undefined }
  | { readonly kind: 'opened'; readonly port: number; readonly connection: Opened }
  | { readonly kind: 'handshakeFailed'; readonly remote: string; readonly problem: string }

/** A connection that has been admitted, and has said what it speaks. */
export interface Opened {
  readonly id: number
  readonly protocol: Protocol
  readonly remoteAddress: string | undefined
  readonly remotePort: number | undefined
  readonly encrypted: boolean
  readonly certificateName: string | null
}
