import type { ConnectOptions, TlsFiles } from './connection.js'
import { choice, count, duration, text, toggle, type FlagTable, type FlagValues } from './flag.js'

export type Format = 'simple' | 'json' | 'fields' | 'table' | 'protobuf'

export const DEFAULT_ENDPOINT = '127.0.0.1:2379'

/**
 * Flags that every client command takes. Each has a variable of the environment, which counts where the flag is not
 * written: `KVORUM_WRITE_OUT`, or `ETCDCTL_WRITE_OUT`.
 */
export const GLOBALS = {
  endpoints: text(
    'host:port,...',
    `Client URLs of one or more members. Default: the cluster of kvorum dev in this folder, else ${DEFAULT_ENDPOINT}.`,
  ),
  'discovery-srv': text('domain', 'Find the endpoints in the SRV records of this domain (also -d).'),
  'discovery-srv-name': text('name', 'Suffix of etcd-client in the names of those records.'),
  'insecure-discovery': toggle(
    '--insecure-discovery=false: use only endpoints with TLS, and verify that they belong to the domain.',
    true,
  ),
  'command-timeout': duration('Timeout of a request.', 5000),
  'dial-timeout': duration('Timeout for connecting; 0: the same as --command-timeout.', 2000),
  'keepalive-time': duration('Keep-alive interval of idle connections; at least 10s.', 10_000),
  'keepalive-timeout': duration(
    'Time without an answer to a keep-alive before the connection is closed.',
    5000,
  ),
  'max-request-bytes': count('bytes', "Maximum size of a request; 0: the servers' limit."),
  'max-recv-bytes': count('bytes', 'Maximum size of a response; 0: no limit.'),
  'write-out': choice<Format>(
    { simple: 'simple', json: 'json', table: 'table', fields: 'fields', protobuf: 'protobuf' },
    'simple',
    'Output format (also -w).',
  ),
  hex: toggle('Print keys and values in hexadecimal; with -w json also the ids of members.'),
  cacert: text('file', 'CA certificates of the servers, PEM.'),
  cert: text('file', 'Client certificate, PEM.'),
  key: text('file', 'Private key of the client certificate, PEM.'),
  'insecure-transport': toggle('--insecure-transport=false: use TLS for endpoints without a scheme.', true),
  'insecure-skip-tls-verify': toggle('Do not verify the certificates of servers.'),
  user: text('name[:password]', 'User name, or name:password.'),
  password: text('password', 'Password of --user, if it is not part of it.'),
  'auth-jwt-token': text('token', 'JSON Web Token, instead of --user.'),
  debug: toggle('Log retries to standard error.'),
} as const satisfies FlagTable

export type GlobalValues = FlagValues<typeof GLOBALS>

/** Where to connect. */
export function endpointsOf({ endpoints }: Pick<GlobalValues, 'endpoints'>): string[] {
  return (endpoints.trim() === '' ? DEFAULT_ENDPOINT : endpoints)
    .split(',')
    .map(endpoint => endpoint.trim())
    .filter(endpoint => endpoint !== '')
}

export const connectOptions = (flags: GlobalValues, endpoints = endpointsOf(flags)): ConnectOptions => ({
  endpoints,
  auth: authOf(flags),
  tls: tlsFilesOf(flags),
  dialTimeoutMs: flags['dial-timeout'] || commandTimeoutOf(flags),
  requestTimeoutMs: commandTimeoutOf(flags),
  keepAliveMs: flags['keepalive-time'],
  keepAliveTimeoutMs: flags['keepalive-timeout'],
  requestBytesMax: flags['max-request-bytes'],
  responseBytesMax: flags['max-recv-bytes'],
  debug: flags.debug,
})

/** Checked only when it is needed, because commands that work on files ignore it. */
export function commandTimeoutOf({ 'command-timeout': ms }: GlobalValues): number {
  if (ms === 0) throw new Error('--command-timeout must be longer than 0, such as 5s')
  return ms
}

/** Null: nobody in particular. Throws where a name has no password and nobody could type one. */
function authOf({ user, password, 'auth-jwt-token': token }: GlobalValues): ConnectOptions['auth'] {
  if (token !== '' && user !== '') throw new Error('--auth-jwt-token and --user cannot be combined')
  if (token !== '') return { token }
  if (user === '') return null
  if (password !== '') return { username: user, password }
  const colon = user.indexOf(':')
  if (colon < 0) throw new Error('--user needs a password: --user name:password, or --password')
  return { username: user.slice(0, colon), password: user.slice(colon + 1) }
}

/** Null: nothing says TLS, except perhaps the endpoints. Throws where half of a pair is missing. */
function tlsFilesOf(flags: GlobalValues): TlsFiles | null {
  const { cacert: caFile, cert: certFile, key: keyFile } = flags
  const insecureSkipVerify = flags['insecure-skip-tls-verify']
  if ((certFile === '') !== (keyFile === '')) throw new Error('--cert and --key must be used together')
  const serverName = flags['insecure-discovery'] ? '' : flags['discovery-srv']
  const wanted = !flags['insecure-transport'] || insecureSkipVerify || caFile !== '' || certFile !== ''
  return wanted || serverName !== '' ? { caFile, certFile, keyFile, serverName, insecureSkipVerify } : null
}
