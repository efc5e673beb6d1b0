import type { TlsFiles } from '../connection.js'

/** Where an endpoint is, and how it is spoken to. */
export interface Place {
  readonly host: string
  readonly port: number
  /** Null: not a socket file. */
  readonly socketPath: string | null
  readonly isSecure: boolean
  /** As the user would write it with another scheme. */
  readonly address: string
}

const PORT = 2379

/** Null: no host or port can be written like this. */
export function placeOf(endpoint: string, tls: TlsFiles | null): Place | null {
  const [, secure, socketPath] = /^unix(s?):\/\/(.+)$/.exec(endpoint) ?? []
  if (socketPath !== undefined)
    return { host: '', port: 0, socketPath, isSecure: secure === 's', address: socketPath }
  const [, scheme] = /^(https?):/.exec(endpoint) ?? []
  const isSecure = scheme === undefined ? tls !== null : scheme === 'https'
  const href = scheme === undefined ? `http://${endpoint}` : endpoint
  if (!URL.canParse(href)) return null
  const url = new URL(href)
  // The usual port of a scheme is left out of a URL, also where it was written.
  const [, written] = /:(\d+)\/?$/.exec(endpoint) ?? []
  const port = Number(written ?? PORT)
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port,
    socketPath: null,
    isSecure,
    address: `${url.hostname}:${port}`,
  }
}

/** The same server, asked the other way. */
export const otherScheme = ({ socketPath, address, isSecure }: Place): string =>
  socketPath === null
    ? `${isSecure ? 'http' : 'https'}://${address}`
    : `${isSecure ? 'unix' : 'unixs'}://${address}`
