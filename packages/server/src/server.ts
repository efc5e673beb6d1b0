import type { AddressInfo } from 'node:net'
import { Registry } from 'prom-client'
import { KVORUM_VERSION, type KvNode } from '@kvorum/model'
import type { InProcessCalls } from '@kvorum/protocol'
import { makeDurably } from '@kvorum/storage'
import { openUsers } from './auth/setup.js'
import type { ServerConfig } from './config/config.js'
import { ConnectionThread } from './connectionThread/connectionThread.js'
import { checkFoundData, prepareDataDirectory } from './dataDirectory.js'
import { serveDns } from './dns/serve.js'
import { openDoors, type DoorTargets } from './doors.js'
import { createEdge, edgeLimits, type Edge } from './edge/edge.js'
import { waitForLeader } from './edge/firstLeader.js'
import { inProcessCalls } from './edge/inProcess.js'
import type { Port, PortOptions } from './edge/port.js'
import { isBegun } from './foundData.js'
import { findMembers, type DiscoveryParts } from './founding/discovery.js'
import { agreeOnSelf } from './founding/ownEntry.js'
import { SYSTEM_NAMES, type Names } from './founding/names.js'
import type { OpenRegistry } from './founding/registry.js'
import { createGrpc, type GrpcFront } from './grpc/front.js'
import { createHttp, createMetricsHttp } from './http/server.js'
import type { Logger } from './logging.js'
import { Questions } from './node/questions.js'
import { EventLog } from './overview/eventLog.js'
import { Webhooks } from './overview/webhooks.js'
import { RevisionTimes } from './past/revisionTimes.js'
import { ScheduledBackups } from './past/scheduledBackups.js'
import { registerDamage } from './metrics/damage.js'
import { createDiskTimes, type DiskTimes } from './metrics/disk.js'
import { registerFeatures } from './metrics/features.js'
import { createPeerTallies } from './metrics/peers.js'
import { watchForDamagedLog } from './replacement/damagedLog.js'
import { checkNotRefused, rememberRefusal } from './replacement/refusedStore.js'
import { isOutdated, setUnusableAside, startingOver } from './replacement/unusableStore.js'
import { checkServices } from './services/services.js'
import { PendingSplits } from './snapshot/pendingSplits.js'
import { tellOfRecovery } from './snapshot/recoveryRecord.js'
import { shutDown, type Closing, type Stopping } from './shutDown.js'
import { setUpTls, type TlsSetup } from './tls/setup.js'
import { openTracing } from './tracing/tracing.js'
import { nodeSetup, StartError, type CreateNode, type NodeSetup } from './wiring.js'

/**
 * One server: a node and the edges over it.
 *
 *   sockets -> port -> grpc | http -> call rings -> handlers -> node
 */
export interface RunningServer {
  /**
   * Where it listens: --listen-client-urls, then --listen-client-http-urls, then --listen-metrics-urls. One for each URL
   * that names an address.
   */
  readonly addresses: readonly AddressInfo[]
  readonly node: KvNode
  /** For the process that it runs in. */
  readonly calls: InProcessCalls
  /** Finishes what is under way, hands leaderships over, closes. The same promise however often it is called. */
  stop(): Promise<void>
  /** What `stop` is waiting for. */
  waitsFor(): string
  /** How long the disk has been at work on what it was given first. */
  diskWaitMs(): number
}

export interface ServerParts {
  readonly createNode: CreateNode
  readonly logger: Logger
  readonly fatal: (reason: string) => void
  /** The server is to be stopped and started again; absent: that is fatal. */
  readonly again?: (reason: string) => void
  readonly port?: Partial<PortOptions>
  /** How long clients may take to go before the node stops, and again afterwards. */
  readonly graceMs?: number
  /** Looks up the hosts of peer URLs. */
  readonly names?: Names
  /** Whether this member checks services when it leads the cluster; absent: it does. */
  readonly checksServices?: boolean
  /** Asks a discovery service; absent: this program cannot. */
  readonly openRegistry?: OpenRegistry
}

const GRACE_MS = 1000

/** Rejects with a StartError where the reason is one an operator can do something about. */
export async function startServer(given: ServerConfig, parts: ServerParts): Promise<RunningServer> {
  const told = tellingOf(given, parts)
  const { events, logger } = told
  const { config, ...skipped } = await prepared(given, parts, logger)
  const secured = await setUpTls(config, logger)
  if (!secured.ok) throw new StartError(secured.reason)
  const tls = secured.value
  const { edge, diskTimes, registry } = await startNode(config, parts, told, tls, skipped)
  const fronts = await createFronts(edge, config, tls)
  const helpers: Closing[] = helpersOf(edge, config, parts, registry)
  const ports: Port[] = []
  const thread = config.connectionThread ? new ConnectionThread(tls.port, told.fatal) : null
  const stopping: Stopping = { waitsFor: 'nothing' }
  const end = async (): Promise<void> => {
    events.add('info', 'This member is stopping', {})
    try {
      await shutDown(edge, { ...fronts, ports, helpers }, parts.graceMs ?? GRACE_MS, stopping)
    } finally {
      tls.close()
      await Promise.all([thread?.close(), events.close(), edge.times.close()])
    }
  }
  let stopped: Promise<void> | null = null
  const stop = (): Promise<void> => (stopped ??= end())
  try {
    const doorParts = { tls, thread, arrivals: edge.arrivals, logger, options: parts.port }
    const addresses = await openDoors(config, fronts, ports, doorParts)
    helpers.push(...(await serveDns(edge, config, registry)))
    events.add('info', 'This member has started', { version: KVORUM_VERSION })
    return {
      addresses,
      node: edge.node,
      calls: inProcessCalls(edge),
      stop,
      waitsFor: () => stopping.waitsFor,
      diskWaitMs: () => diskTimes.longestMs(),
    }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Whom this server tells what happens to it. */
interface Telling {
  readonly events: EventLog
  readonly logger: Logger
  readonly fatal: (reason: string) => void
}

function tellingOf(config: ServerConfig, parts: ServerParts): Telling {
  const startOver = startingOver(config, parts.again, parts.fatal)
  const events = new EventLog()
  const fatal = (reason: string): void => {
    rememberRefusal(config.dataDir, reason)
    if (startOver !== null && isOutdated(reason)) return startOver()
    events.add('error', reason, {})
    events.writeNow()
    parts.fatal(reason)
  }
  return { events, logger: events.over(parts.logger), fatal }
}

type Skipped = Pick<NodeSetup, 'discover'>

/** What this server is, once its cluster is known and its data directory is fit for it. */
async function prepared(
  given: ServerConfig,
  parts: ServerParts,
  logger: Logger,
): Promise<{ config: ServerConfig } & Skipped> {
  const { names = SYSTEM_NAMES, openRegistry = null } = parts
  if (given.autoReplace) await setUnusableAside(given.dataDir, logger)
  checkNotRefused(given.dataDir)
  const discover = (): Promise<ServerConfig> => agreed(given, { names, openRegistry, logger })
  const hasLog = isBegun(given.dataDir)
  const config = hasLog ? given : await discover()
  const warnings = await makeDurably(config.dataDir, path => {
    const directory = prepareDataDirectory(path)
    if (!directory.ok) throw new StartError(directory.reason)
    return directory.value
  })
  const found = checkFoundData(config)
  if (!found.ok) throw new StartError(found.reason)
  for (const warning of [...config.doubts, ...warnings, ...found.value]) logger.warn({}, warning)
  await tellOfRecovery(config.dataDir, logger)
  return { config, ...(hasLog && given.discovery !== null && { discover }) }
}

/** The node, and what clients may ask of it. */
async function startNode(
  config: ServerConfig,
  parts: ServerParts,
  { events, logger, fatal }: Telling,
  tls: TlsSetup,
  skipped: Skipped,
): Promise<{ edge: Edge; diskTimes: DiskTimes; registry: Registry }> {
  const users = await openUsers(config, logger).catch((error: unknown) => {
    tls.close()
    throw error
  })
  const registry = new Registry()
  const diskTimes = createDiskTimes(registry)
  const peerTallies = createPeerTallies(registry)
  registerFeatures(registry, config)
  registerDamage(registry, events)
  const questions = new Questions()
  const setup = {
    ...nodeSetup(config, logger, fatal, tls.peers, diskTimes, parts.again),
    ...skipped,
    names: parts.names ?? SYSTEM_NAMES,
    peerTallies,
    questions,
  }
  const tracing = await openTracing(config.tracing, logger)
  const node = await createNode(parts, setup, [tls, users.audit, tracing])
  // Not before: a directory that is refused is left as it is.
  await events.keepIn(config.dataDir)
  const times = new RevisionTimes()
  await times.keepIn(config.dataDir)
  const edge = createEdge(
    node,
    edgeLimits(config),
    logger,
    config.electionTimeoutMs,
    config.dataDir,
    tls.status,
    users,
    registry,
    tracing,
    { disk: diskTimes, questions, events, times },
  )
  edge.clusterTimes.start(node)
  return { edge, diskTimes, registry }
}

async function createFronts(
  edge: Edge,
  config: ServerConfig,
  tls: TlsSetup,
): Promise<DoorTargets & { grpc: GrpcFront }> {
  const http = await createHttp(edge, config)
  const beside = config.listenHttp.length === 0 ? http.accept : null
  const grpc = createGrpc(edge, { ...config, namesUsers: tls.namesUsers }, beside)
  const firstLeader = waitForLeader(edge.node, config.clusterReadyMs, edge.logger, grpc.accept)
  return { http, grpc, firstLeader, metrics: await createMetricsHttp(edge) }
}

/** What this server does beside answering calls. */
function helpersOf(edge: Edge, config: ServerConfig, parts: ServerParts, registry: Registry): Closing[] {
  const helpers: Closing[] = [new PendingSplits(edge, config.dataDir)]
  if (config.webhooks.length > 0)
    helpers.push(new Webhooks(edge.node, edge.overview, config.webhooks, edge.logger))
  if (config.backups !== null) helpers.push(new ScheduledBackups(edge, config, config.backups, registry))
  if (parts.checksServices !== false) helpers.push(checkServices(edge, config, registry))
  const startOver = startingOver(config, parts.again, parts.fatal)
  if (startOver !== null) helpers.push(watchForDamagedLog(edge, startOver))
  return helpers
}

async function agreed(given: ServerConfig, parts: DiscoveryParts): Promise<ServerConfig> {
  const found = await findMembers(given, parts)
  const config = found.ok ? await agreeOnSelf(found.value, parts.names) : found
  if (!config.ok) throw new StartError(config.reason, true)
  return config.value
}

/** A node that does not come about leaves no timers or open files behind. */
async function createNode(
  parts: ServerParts,
  setup: NodeSetup,
  opened: readonly ({ close(): unknown } | null)[],
): Promise<KvNode> {
  try {
    return await parts.createNode(setup)
  } catch (error) {
    await Promise.allSettled(opened.map(each => each?.close()))
    throw error
  }
}
