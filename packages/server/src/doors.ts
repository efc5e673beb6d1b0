import type { AddressInfo } from 'node:net'
import type { ServerConfig } from './config/config.js'
import { hostPortOf, type ClientPlace } from './config/urls.js'
import type { ConnectionThread } from './connectionThread/connectionThread.js'
import type { Arrivals } from './edge/arrivals.js'
import type { FirstLeader } from './edge/firstLeader.js'
import { ClientPort, PORT_DEFAULTS, type Port, type PortOptions, type PortTargets } from './edge/port.js'
import { misdirect } from './http/misdirected.js'
import type { HttpFront } from './http/server.js'
import type { Logger } from './logging.js'
import type { TlsSetup } from './tls/setup.js'
import { StartError } from './wiring.js'

export interface DoorTargets {
  readonly firstLeader: FirstLeader
  readonly http: HttpFront
  readonly metrics: HttpFront
}

interface DoorParts {
  readonly tls: TlsSetup
  /** Null: the main thread has the sockets. */
  readonly thread: ConnectionThread | null
  readonly arrivals: Arrivals
  readonly logger: Logger
  readonly options: Partial<PortOptions> | undefined
}

/**
 * Listens where the configuration says, and adds each port to `ports` as soon as it listens. Returns the first address of
 * each; rejects with a StartError.
 */
export async function openDoors(
  config: ServerConfig,
  targets: DoorTargets,
  ports: Port[],
  { tls, thread, arrivals, logger, options }: DoorParts,
): Promise<readonly AddressInfo[]> {
  const addresses: AddressInfo[] = []
  const limits = portOptions(config, options)
  for (const door of doors(config, targets)) {
    const { place } = door
    const port =
      thread?.port(door.targets, limits) ??
      new ClientPort(door.targets, limits, place.secure ? tls.port : null, arrivals.accepted)
    const [first] = await listen(port, place, logger)
    if (first !== undefined) addresses.push(first)
    ports.push(port)
  }
  return addresses
}

const portOptions = (config: ServerConfig, own: Partial<PortOptions> | undefined): PortOptions => ({
  ...PORT_DEFAULTS,
  connectionsMax: config.maxConnections,
  connectionsPerHostMax: config.maxConnectionsPerHost,
  ...own,
})

/** What is answered where. */
function doors(
  config: ServerConfig,
  { firstLeader, http, metrics }: DoorTargets,
): readonly { readonly place: ClientPlace; readonly targets: PortTargets }[] {
  const at = (places: readonly ClientPlace[], targets: PortTargets) =>
    places.map(place => ({ place, targets }))
  return [
    ...at(config.listenClient, {
      grpc: firstLeader.accept,
      http: config.listenHttp.length === 0 ? http.accept : misdirect,
    }),
    ...at(config.listenHttp, { grpc: http.acceptHttp2, http: http.accept }),
    ...at(config.listenMetrics, { grpc: metrics.acceptHttp2, http: metrics.accept }),
  ]
}

async function listen(port: Port, place: ClientPlace, logger: Logger): Promise<readonly AddressInfo[]> {
  try {
    const addresses = await port.listen(place)
    if (place.kind === 'file') logger.info({ file: place.path }, 'answering clients')
    for (const { address, port: number } of addresses)
      logger.info({ address, port: number }, 'answering clients')
    return addresses
  } catch (error) {
    throw new StartError(listenProblem(place, (error as NodeJS.ErrnoException).code))
  }
}

function listenProblem(place: ClientPlace, code: string | undefined): string {
  const what =
    place.kind === 'file' ? `The socket ${place.path} of clients` : `The client address ${hostPortOf(place)}`
  switch (code) {
    case 'EADDRINUSE':
      return `${what} is already in use.`
    case 'EADDRNOTAVAIL':
      return `${what} is not an address of this machine.`
    case 'EACCES':
      // The library says the same of a folder that is not there.
      return place.kind === 'file'
        ? `${what} cannot be created: its folder does not exist, or this user may not write there.`
        : `${what} may not be used by this user.`
    case 'ENOTSOCK':
      return `${what} cannot be created: a file with this name exists.`
    default:
      return `${what} cannot be used (${code ?? 'unknown error'}).`
  }
}
