import { parseAddresses, type Addresses } from './addresses.js'
import { parseAutoCompaction } from './autoCompaction.js'
import { parseAuthToken } from './authToken.js'
import type { ServerConfig } from './config.js'
import { accepted, rejected, type Parsed } from './flag.js'
import type { FlagValues } from './flags.js'
import { parseLogOutputs } from './logFlags.js'
import { withoutIdleTls } from './idleTls.js'
import { parseInitialCluster } from './initialCluster.js'
import { splitKeysProblem } from './splitKeys.js'
import { idleDiscovery, validateDiscovery } from './validateDiscovery.js'
import { parseQuotas } from './quotaFlags.js'
import { parseRates } from './rateFlags.js'
import { parseTracing } from './tracingFlags.js'
import { parseWebhooks } from './webhookFlags.js'
import { parseBackups } from './backupFlags.js'
import { validateServices } from './validateServices.js'
import { plainPeers, validateTls } from './validateTls.js'
import { isSecure, namesHost, nodeUrlOf, withoutCovered } from './urls.js'

/** Election timeouts after which a member may be taken for dead at the earliest. */
const DEAD_ELECTIONS_MIN = 5

/** Values that are right one by one, made into a configuration that is right as a whole. */
export function validate(values: FlagValues): Parsed<ServerConfig> {
  if (!/^[^=,]+$/.test(values.name))
    return rejected('--name must not be empty, and must not contain a comma or an equals sign.')
  if (values['election-timeout'] < 5 * values['heartbeat-interval'])
    return rejected(
      `--election-timeout (${values['election-timeout']}ms) must be at least 5 times ` +
        `--heartbeat-interval (${values['heartbeat-interval']}ms).`,
    )
  if (values['dead-node-after'] < DEAD_ELECTIONS_MIN * values['election-timeout'])
    return rejected(
      `--dead-node-after (${values['dead-node-after']}ms) must be at least ${DEAD_ELECTIONS_MIN} times ` +
        `--election-timeout (${values['election-timeout']}ms): otherwise a restart would copy all data.`,
    )
  const listed = parseInitialCluster(values['initial-cluster'])
  if (!listed.ok) return listed
  const discovery = validateDiscovery(values)
  if (!discovery.ok) return discovery
  const own = listed.value.find(({ name }) => name === values.name)
  const addresses = parseAddresses(values, own?.peerUrls ?? [])
  if (!addresses.ok) return addresses
  const { listenClient, listenHttp, listenMetrics, listenPeer, advertiseClient, advertisePeer } =
    addresses.value
  const advertisePeerUrls = hrefs(advertisePeer)
  const initialCluster =
    listed.value.length > 0 ? listed.value : [{ name: values.name, peerUrls: advertisePeerUrls }]
  const splitKeys = values['initial-split-keys']
  const misplaced = splitKeysProblem(
    splitKeys,
    discovery.value === null ? initialCluster.length : null,
    values.replicas,
  )
  if (misplaced !== null) return rejected(misplaced)
  const clusterUrls = initialCluster.flatMap(({ peerUrls }) => peerUrls)
  const clientPlaces = [...listenClient, ...listenHttp, ...listenMetrics]
  const idle = withoutIdleTls(values, {
    client: clientPlaces.some(({ secure }) => secure),
    peer: listenPeer.some(({ endpoint }) => endpoint.secure) || clusterUrls.some(isSecure),
  })
  const tls = validateTls(idle.values, clientPlaces.map(nodeUrlOf), listenPeer)
  if (!tls.ok) return tls
  const plain = plainPeers(listenPeer, advertisePeer, clusterUrls, tls.value.peerTls)
  if (!plain.ok) return plain
  if (values['require-peer-tls'] && plain.value.length > 0)
    return rejected(`--require-peer-tls refuses peer URLs without TLS: ${plain.value.join(', ')}.`)
  if (values['connection-thread'] && values['grpc-transport'] !== 'own')
    return rejected(
      '--connection-thread cannot be used with --grpc-transport=grpc-js; leave out one of them.',
    )
  const tokens = parseAuthToken(values['auth-token'], values['auth-token-ttl'])
  if (!tokens.ok) return tokens
  const autoCompaction = parseAutoCompaction(
    values['auto-compaction-mode'],
    values['auto-compaction-retention'],
  )
  if (!autoCompaction.ok) return autoCompaction
  const logOutputs = parseLogOutputs(values)
  if (!logOutputs.ok) return logOutputs
  const tracing = parseTracing(values)
  if (!tracing.ok) return tracing
  const rates = parseRates(values)
  if (!rates.ok) return rates
  const quotas = parseQuotas(values)
  if (!quotas.ok) return quotas
  const webhooks = parseWebhooks(values)
  if (!webhooks.ok) return webhooks
  const backups = parseBackups(values)
  if (!backups.ok) return backups
  const services = validateServices(values)
  if (!services.ok) return services
  const gates = values['feature-gates']
  return accepted({
    name: values.name,
    dataDir: values['data-dir'] === '' ? `${values.name}.kvorum` : values['data-dir'],
    walDir: values['wal-dir'],
    encryptionKeyFile: values['encryption-key-file'],
    listenClient,
    advertiseClientUrls: hrefs(advertiseClient),
    listenHttp,
    listenMetrics,
    listenPeer: withoutCovered(listenPeer.map(({ endpoint }) => endpoint)),
    advertisePeerUrls,
    ...tls.value,
    plainPeerUrls: plain.value,
    requirePeerTls: values['require-peer-tls'],
    initialCluster,
    discovery: discovery.value,
    initialClusterState: values['initial-cluster-state'],
    autoJoin: values['auto-join'] || values['auto-replace'],
    autoReplace: values['auto-replace'],
    // As in etcd, so that the cluster gets the same ids.
    initialClusterToken:
      discovery.value?.kind === 'service' ? discovery.value.token : values['initial-cluster-token'],
    initialSplitKeys: splitKeys,
    replicas: values.replicas,
    zone: values.zone,
    level: values.level,
    deadNodeAfterMs: values['dead-node-after'],
    shardSplitBytes: values['shard-split-size'],
    shardMergeBytes: values['shard-merge-size'],
    strictReconfigCheck: values['strict-reconfig-check'],
    maxLearners: values['max-learners'],
    heartbeatMs: values['heartbeat-interval'],
    electionTimeoutMs: values['election-timeout'],
    snapshotCount: values['snapshot-count'],
    maxRequestBytes: values['max-request-bytes'],
    maxTxnOps: values['max-txn-ops'],
    maxConcurrentStreams: values['max-concurrent-streams'],
    maxConnections: values['max-connections'],
    maxConnectionsPerHost: values['max-connections-per-host'],
    maxPendingRequests: values['max-pending-requests'],
    maxWatchersPerStream: values['max-watchers-per-stream'],
    maxRequestsPerUser: values['max-requests-per-user'],
    maxWatchersPerUser: values['max-watchers-per-user'],
    maxGrantsPerUser: values['max-lease-grants-per-user'],
    maxLeases: values['max-leases'],
    grpcTransport: values['grpc-transport'],
    connectionThread: values['connection-thread'],
    keepaliveIntervalMs: values['grpc-keepalive-timeout'] === 0 ? 0 : values['grpc-keepalive-interval'],
    keepaliveTimeoutMs: values['grpc-keepalive-timeout'],
    clusterReadyMs: values['wait-cluster-ready-timeout'],
    catchUpEntries: values['snapshot-catchup-entries'],
    watchProgressMs: values['watch-progress-notify-interval'],
    slowRequestMs: values['warning-unary-request-duration'],
    slowApplyMs: values['experimental-warning-apply-duration'],
    maintenance: {
      quotaBytes: values['quota-backend-bytes'],
      autoDisarmNoSpace: values['auto-disarm-nospace'],
      autoCompaction: autoCompaction.value,
      corruptCheck: {
        atStart: gates.get('InitialCorruptCheck') ?? values['experimental-initial-corrupt-check'],
        everyMs: values['experimental-corrupt-check-time'],
        afterCompactionMs:
          (gates.get('CompactHashCheck') ?? values['experimental-compact-hash-check-enabled'])
            ? values['experimental-compact-hash-check-time']
            : 0,
      },
    },
    corsOrigins: orAny(values.cors),
    hostWhitelist: orAny(values['host-whitelist']),
    console: values.console,
    tokens: tokens.value,
    auditLog: values['audit-log'],
    logLevel: values.debug ? 'debug' : values['log-level'],
    logFormat: values['log-format'],
    logOutputs: logOutputs.value,
    tracing: tracing.value,
    webhooks: webhooks.value,
    backups: backups.value,
    rates: rates.value,
    quotas: quotas.value,
    services: services.value,
    doubts: [...idle.warnings, ...vagueUrls(addresses.value), ...idleDiscovery(values)],
  })
}

/** As in etcd, an empty list means any. */
const orAny = (items: readonly string[]): readonly string[] => (items.length === 0 ? ['*'] : items)

const hrefs = (urls: readonly { readonly href: string }[]): string[] =>
  [...new Set(urls.map(url => url.href))].sort()

/** Containers often tell others 0.0.0.0, and have clients that never ask for it. */
function vagueUrls({ advertiseClient, advertisePeer }: Addresses): readonly string[] {
  const client = advertiseClient.find(({ place }) => place.kind === 'address' && !namesHost(place))
  const peer = advertisePeer.find(({ endpoint }) => !namesHost(endpoint))
  return [
    ...(client === undefined
      ? []
      : [
          `--advertise-client-urls has ${client.href}: clients that get their endpoints from the cluster cannot connect to it.`,
        ]),
    ...(peer === undefined
      ? []
      : [
          `--initial-advertise-peer-urls has ${peer.href}: members that are added later cannot connect to it.`,
        ]),
  ]
}
