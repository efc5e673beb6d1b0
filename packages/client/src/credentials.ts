import { isIP, type Socket } from 'node:net'
import { createSecureContext, type ConnectionOptions, type SecureContext } from 'node:tls'
import { credentials, type ChannelCredentials, type ChannelOptions } from '@grpc/grpc-js'
import { pemText } from '@kvorum/model'
import type { Address } from './endpoint.js'
import { invalid } from './error.js'
import { NO_HEADERS, tokenIn, type Headers } from './headers.js'
import type { AuthOptions, TlsOptions } from './options.js'

export const channelCredentials = (tls: boolean | TlsOptions): ChannelCredentials =>
  tls === false ? credentials.createInsecure() : withoutAddressesAsNames(secureCredentials(tls))

/**
 * The library names the host of an endpoint to the server, also where that is an IP address: TLS has no such names, and Node.js
 * warns of them. Where none is named, Node.js looks for the host in the certificate, which is the same address.
 */
function withoutAddressesAsNames(made: ChannelCredentials): ChannelCredentials {
  const connector = made._createSecureConnector.bind(made)
  made._createSecureConnector = (...asked) => {
    const opened: Connector & { connectionOptions?: ConnectionOptions } = connector(...asked)
    const { connectionOptions } = opened
    if (isIP(connectionOptions?.servername ?? '') !== 0) connectionOptions!.servername = ''
    return endingWithClient(opened)
  }
  return made
}

type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>

/** The library forgets a connection whose server is silent in the handshake: the process could never end. */
function endingWithClient(connector: Connector): Connector {
  const [connect, destroy] = [connector.connect.bind(connector), connector.destroy.bind(connector)]
  const shaking = new Set<Socket>()
  connector.connect = async socket => {
    shaking.add(socket)
    try {
      return await connect(socket)
    } finally {
      shaking.delete(socket)
    }
  }
  connector.destroy = () => {
    for (const socket of shaking) socket.destroy()
    destroy()
  }
  return connector
}

function secureCredentials(tls: true | TlsOptions): ChannelCredentials {
  if (tls === true) return credentials.createSsl()
  const anybody = { checkServerIdentity: () => undefined, rejectUnauthorized: false }
  const verify = tls.insecureSkipVerify === true ? anybody : {}
  const [ca, key, cert] = [pem(tls.ca), pem(tls.key), pem(tls.cert)]
  if ((key === null) !== (cert === null))
    throw invalid('the TLS options cannot be used (cert and key must be given together)')
  if (ca?.includes('-----BEGIN') === false)
    throw invalid('the TLS options cannot be used (ca contains no PEM certificate)')
  try {
    return ca === null
      ? credentials.createSsl(null, key, cert, verify)
      : credentials.createFromSecureContext(trusting(ca, key, cert), verify)
  } catch (error) {
    throw invalid(`the TLS options cannot be used (${(error as Error).message})`)
  }
}

/** Every certificate in `ca` is trusted, also one that another authority has signed. */
const trusting = (ca: Buffer, key: Buffer | null, cert: Buffer | null): SecureContext =>
  createSecureContext({
    ca,
    allowPartialTrustChain: true,
    ...(key === null || cert === null ? {} : { key, cert }),
    // As the library does by itself.
    ciphers: process.env['GRPC_SSL_CIPHER_SUITES'],
  })

/** How to speak to an endpoint: its scheme decides, and where it has none, whether TLS was asked for. */
export function tlsOf(endpoint: Address, tls: boolean | TlsOptions | undefined): boolean | TlsOptions {
  const { scheme, target } = endpoint
  if (scheme === null) return tls ?? false
  if (scheme === 'https' || scheme === 'unixs') return tls === undefined || tls === false ? true : tls
  if (tls === undefined || tls === false) return false
  const written = scheme === 'unix' ? target : `${scheme}://${target}`
  throw invalid(`${written} does not use TLS, but TLS options are given; use ${scheme}s`)
}

export const tlsChannelOptions = (tls: boolean | TlsOptions): ChannelOptions =>
  typeof tls === 'object' && tls.serverName !== undefined
    ? { 'grpc.ssl_target_name_override': tls.serverName, 'grpc.default_authority': tls.serverName }
    : {}

const pem = (text: string | Uint8Array | undefined): Buffer | null =>
  text === undefined ? null : Buffer.from(pemText(Buffer.from(text as string)), 'latin1')

/**
 * The token that goes with every call. With a name and a password it is fetched when first needed, once for
 * all calls that wait, and again when a server no longer takes it.
 */
export class Session {
  readonly #auth: AuthOptions | null
  readonly #authenticate: (username: string, password: string) => Promise<string>
  #token: string | Promise<string> | null = null

  constructor(
    auth: AuthOptions | undefined,
    authenticate: (username: string, password: string) => Promise<string>,
  ) {
    this.#auth = auth ?? null
    this.#authenticate = authenticate
  }

  /** The token, together with the `others` that go with the call. A promise only while the token is being fetched. */
  headers(others: Headers = NO_HEADERS): Headers | Promise<Headers> {
    if (this.#auth === null) return others
    if ('token' in this.#auth) return withToken(others, this.#auth.token)
    const token = (this.#token ??= this.#fetch(this.#auth.username, this.#auth.password))
    return typeof token === 'string' ? withToken(others, token) : token.then(got => withToken(others, got))
  }

  #fetch(username: string, password: string): Promise<string> {
    const fetching = this.#authenticate(username, password)
    void fetching.then(
      token => (this.#token = token),
      // A failure is for those who wait now; the next call asks again.
      () => (this.#token = null),
    )
    return fetching
  }

  /** Whether another token may do; the next call then fetches one. */
  renew(headers: Headers): boolean {
    if (this.#auth === null || 'token' in this.#auth) return false
    // Another call may have renewed it already.
    if (this.#token === tokenIn(headers)) this.#token = null
    return true
  }
}

const withToken = (others: Headers, token: string): Headers => (token === '' ? others : { ...others, token })
