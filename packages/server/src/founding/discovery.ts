import { accessSync, constants } from 'node:fs'
import type { InitialMember, ServerConfig } from '../config/config.js'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import { splitKeysProblem } from '../config/splitKeys.js'
import { isLoopback, isSecure } from '../config/urls.js'
import type { Logger } from '../logging.js'
import { dnsMembers, type DnsDiscovery } from './dnsMembers.js'
import type { Names } from './names.js'
import { registeredMembers } from './registeredMembers.js'
import type { DiscoveryService, OpenRegistry } from './registry.js'
import { endpointOf } from './sameAddress.js'

/** Who knows the members of a cluster that begins, where --initial-cluster does not name them. */
export type Discovery = DnsDiscovery | DiscoveryService

export interface DiscoveryParts {
  readonly names: Names
  /** Null: this program cannot ask a discovery service. */
  readonly openRegistry: OpenRegistry | null
  readonly logger: Logger
}

/** The settings with the members of the new cluster, wherever they are written down. */
export async function findMembers(
  config: ServerConfig,
  parts: DiscoveryParts,
): Promise<Parsed<ServerConfig>> {
  if (config.discovery === null) return accepted(config)
  const members = await membersBy(config, config.discovery, parts)
  return members.ok ? withMembers(config, members.value) : members
}

async function membersBy(
  config: ServerConfig,
  discovery: Discovery,
  { names, openRegistry, logger }: DiscoveryParts,
): Promise<Parsed<readonly InitialMember[]>> {
  if (discovery.kind === 'dns') return dnsMembers(config, discovery, names)
  if (openRegistry === null)
    return rejected('This program does not support --discovery-endpoints: use --initial-cluster.')
  const unreadable = unreadableFile(discovery)
  if (unreadable !== null) return rejected(unreadable)
  const registry = openRegistry(discovery)
  try {
    return await registeredMembers(config, discovery, registry, logger)
  } finally {
    await registry.close()
  }
}

/** Null: all that are named can be read. */
export function unreadableFile({ tls }: DiscoveryService): string | null {
  const files = [
    ['--discovery-cacert', tls?.caFile],
    ['--discovery-cert', tls?.certFile],
    ['--discovery-key', tls?.keyFile],
  ] as const
  for (const [flag, path = ''] of files)
    try {
      if (path !== '') accessSync(path, constants.R_OK)
    } catch (error) {
      return `${flag}: ${path} cannot be read (${(error as NodeJS.ErrnoException).code}).`
    }
  return null
}

/** What the flags are checked for where they name the members themselves. */
function withMembers(config: ServerConfig, members: readonly InitialMember[]): Parsed<ServerConfig> {
  const urls = members.flatMap(({ peerUrls }) => peerUrls)
  const secure = urls.find(isSecure)
  if (secure !== undefined && config.peerTls === null)
    return rejected(`The member at ${secure} needs --peer-cert-file and --peer-key-file here, too.`)
  const plain = urls.filter(isOpen)
  if (plain.length > 0 && config.requirePeerTls)
    return rejected(`--require-peer-tls refuses peer URLs without TLS: ${plain.join(', ')}.`)
  const misplaced = splitKeysProblem(config.initialSplitKeys, members.length, config.replicas)
  if (misplaced !== null) return rejected(misplaced)
  return accepted({
    ...config,
    initialCluster: members,
    plainPeerUrls: [...new Set([...config.plainPeerUrls, ...plain])],
  })
}

function isOpen(href: string): boolean {
  const endpoint = endpointOf(href)
  return !endpoint.secure && !isLoopback(endpoint)
}
