import { text, toggle, type FlagValues } from './flag.js'
import type { GlobalValues } from './globals.js'
import type { Io } from './io.js'
import { accepted, rejected, type Parsed } from './parsed.js'
import { withPassword } from './password.js'

/** For commands that write to a second cluster. */
export const DESTINATION_FLAGS = {
  'dest-cacert': text('file', 'CA certificates for the destination, PEM.'),
  'dest-cert': text('file', 'Client certificate for the destination, PEM.'),
  'dest-key': text('file', 'Private key of the client certificate, PEM.'),
  'dest-insecure-transport': toggle(
    '--dest-insecure-transport=false: use TLS even if <destination> has no https.',
    true,
  ),
  'dest-user': text('name[:password]', 'User name for the destination.'),
  'dest-password': text('password', 'Password of --dest-user, if it is not part of it.'),
} as const

/** An empty destination, as from a variable that is not set, must not mean the default endpoint. */
export const withDestination = <Rest extends object>(
  destination: string,
  rest: Rest,
): Parsed<Rest & { readonly destination: string }> =>
  /[^\s,]/.test(destination) ? accepted({ destination, ...rest }) : rejected('the destination is empty')

/** How to connect to the destination. The credentials of the source are never sent there. */
export function destinationOf(
  io: Io,
  globals: GlobalValues,
  endpoints: string,
  flags: FlagValues<typeof DESTINATION_FLAGS>,
): Promise<GlobalValues> {
  const values: GlobalValues = {
    ...globals,
    endpoints,
    'discovery-srv': '',
    cacert: flags['dest-cacert'],
    cert: flags['dest-cert'],
    key: flags['dest-key'],
    'insecure-transport': flags['dest-insecure-transport'],
    'insecure-skip-tls-verify': false,
    user: flags['dest-user'],
    password: flags['dest-password'],
    'auth-jwt-token': '',
  }
  return withPassword(io, values, 'Destination Password: ')
}
