import type { Duplex } from 'node:stream'

/** A client's connection: a socket, with TLS or without, or something that stands for one. */
export interface ClientSocket extends Duplex {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  /** By TLS. */
  readonly encrypted?: boolean
  setTimeout(ms: number, idle?: () => void): this
}
