import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { readKeys } from './auth/jwtKeys.js'
import type { ServerConfig } from './config/config.js'
import { accepted, rejected, type Parsed } from './config/flag.js'
import { collide, hostPortOf, type ClientPlace, type Endpoint } from './config/urls.js'
import { checkFoundData } from './dataDirectory.js'
import { DataKeys } from './encryption/dataKeys.js'
import { readKeyFile } from './encryption/keyFile.js'
import { KEYS_FILE } from './encryption/wrappedKeys.js'
import { isBegun, STORE } from './foundData.js'
import { unreadableFile } from './founding/discovery.js'
import { SYSTEM_NAMES, type Names } from './founding/names.js'
import { agreeOnSelf } from './founding/ownEntry.js'
import { SILENT } from './logging.js'
import { NOBODY_TO_JOIN, othersOf } from './node/newcomer.js'
import { earlierRefusal } from './replacement/refusedStore.js'
import { isUnusable } from './replacement/unusableStore.js'
import { doubtsAbout, uncoveredPeerUrls, type Doubt } from './tls/doubts.js'
import { CertificateSource } from './tls/source.js'
import { StartError } from './wiring.js'
import { checkWritablePaths } from './writablePaths.js'

/** What a server would do, and what it would warn of. */
export interface Preview {
  /** Names and values, for people. */
  readonly facts: readonly (readonly [string, string])[]
  readonly warnings: readonly string[]
}

/** A start waits longer for names, but here somebody waits for the answer. */
const NAMES: Names = { ...SYSTEM_NAMES, withinMs: 2_000 }

/** Looks at everything that a start would look at, and changes nothing. The reason is that for which it would not start. */
export async function previewServer(config: ServerConfig, names: Names = NAMES): Promise<Parsed<Preview>> {
  const hasDirectory = existsSync(config.dataDir)
  if (hasDirectory && !statSync(config.dataDir).isDirectory())
    return rejected(`The data directory ${config.dataDir} is not a directory.`)
  const isReplaced = config.autoReplace && isUnusable(config.dataDir)
  const refusal = isReplaced ? null : earlierRefusal(config.dataDir)
  if (refusal !== null) return rejected(refusal)
  const found = hasDirectory ? checkFoundData(config) : accepted([])
  if (!found.ok) return found
  const paths = checkWritablePaths(config)
  if (!paths.ok) return paths
  const begun = hasDirectory && isBegun(config.dataDir)
  const certificates = await checkCertificates(config, begun)
  if (!certificates.ok) return certificates
  const problem =
    listenProblem(config) ?? (await keyFilesProblem(config)) ?? (begun ? null : firstStartProblem(config))
  if (problem !== null) return rejected(problem)
  const locked = begun && !isReplaced ? await encryptionProblem(config) : null
  if (locked !== null) return rejected(locked)
  const own = begun || config.discovery !== null ? accepted([]) : await checkOwnEntry(config, names)
  if (!own.ok) return own
  return accepted({
    facts: [
      ['name', config.name],
      ['data', `${config.dataDir} (${begun ? 'existing data of a member' : 'new'})`],
      ['clients', placesOf(config.listenClient)],
      ...(config.listenHttp.length > 0 ? [['HTTP', placesOf(config.listenHttp)] as const] : []),
      ...(config.listenMetrics.length > 0 ? [['metrics', placesOf(config.listenMetrics)] as const] : []),
      ['members', config.listenPeer.map(urlOf).join(', ')],
      ['cluster', begun ? 'from the data directory' : clusterOf(config)],
    ],
    warnings: [...config.doubts, ...found.value, ...paths.value, ...certificates.value, ...own.value],
  })
}

/** The value is the warnings: a name that is unknown now may be known when the server starts. */
async function checkOwnEntry(config: ServerConfig, names: Names): Promise<Parsed<readonly string[]>> {
  const agreed = await agreeOnSelf(config, names)
  if (agreed.ok) return accepted([])
  return agreed.isUnclear === true ? accepted([agreed.reason]) : agreed
}

function firstStartProblem(config: ServerConfig): string | null {
  const { discovery, initialClusterState } = config
  if (discovery !== null) return discovery.kind === 'service' ? unreadableFile(discovery) : null
  return initialClusterState === 'existing' && othersOf(config).length === 0 ? NOBODY_TO_JOIN : null
}

/** A start finds this out when it binds the second address. */
function listenProblem({ listenClient, listenHttp, listenMetrics, listenPeer }: ServerConfig): string | null {
  const addresses = (flag: string, places: readonly ClientPlace[]) =>
    places.flatMap(at => (at.kind === 'address' ? [{ flag, at }] : []))
  const all = [
    ...addresses('--listen-client-urls', listenClient),
    ...addresses('--listen-client-http-urls', listenHttp),
    ...addresses('--listen-metrics-urls', listenMetrics),
    ...listenPeer.map(at => ({ flag: '--listen-peer-urls', at })),
  ]
  for (const { flag, at } of all) {
    const other = all.find(each => each.flag !== flag && collide(each.at, at))
    if (other !== undefined)
      return `${flag} and ${other.flag} both use ${hostPortOf(at)}: give each its own port.`
  }
  return null
}

/** What is wrong with the encryption and token keys that the settings name; null: nothing. */
async function keyFilesProblem(config: ServerConfig): Promise<string | null> {
  if (config.encryptionKeyFile !== '') {
    const keys = await readKeyFile(config.encryptionKeyFile)
    if (!keys.ok) return keys.reason
  }
  if (config.tokens.kind !== 'jwt') return null
  const tokenKeys = await readKeys(config.tokens.jwt)
  return tokenKeys.ok ? null : tokenKeys.reason
}

/** Why the data directory cannot be decrypted with these settings; null: it can, or is not encrypted. */
async function encryptionProblem({ dataDir, encryptionKeyFile }: ServerConfig): Promise<string | null> {
  const store = join(dataDir, STORE)
  if (encryptionKeyFile === '')
    return existsSync(join(store, KEYS_FILE))
      ? 'The data directory is encrypted: name the file with its keys in --encryption-key-file.'
      : null
  try {
    await DataKeys.open(store, encryptionKeyFile, SILENT)
    return null
  } catch (error) {
    if (error instanceof StartError) return error.message
    throw error
  }
}

/** The value is the warnings. Certificates that the server makes itself are made by a start. */
async function checkCertificates(config: ServerConfig, begun: boolean): Promise<Parsed<readonly string[]>> {
  const doubts: Doubt[] = []
  for (const tls of [config.clientTls, config.peerTls]) {
    if (tls?.certificate.kind !== 'files') continue
    const source = await CertificateSource.open(tls, config.dataDir, SILENT)
    if (!source.ok) return source
    source.value.close()
    const { material } = source.value
    doubts.push(...doubtsAbout(tls, material, Date.now()))
    // After the first start, the cluster's peer URLs count instead of the flag.
    if (tls.side === 'peer' && !begun) doubts.push(...uncoveredPeerUrls(material, config.advertisePeerUrls))
  }
  return accepted(doubts.map(({ pair, text }) => `${pair.file}: ${text}.`))
}

const urlOf = (endpoint: Endpoint): string =>
  `${endpoint.secure ? 'https' : 'http'}://${hostPortOf(endpoint)}`

const placesOf = (places: readonly ClientPlace[]): string =>
  places
    .map(place =>
      place.kind === 'file' ? `${place.secure ? 'unixs' : 'unix'}://${place.path}` : urlOf(place),
    )
    .join(', ')

function clusterOf({ name, initialClusterState, autoJoin, discovery, initialCluster }: ServerConfig): string {
  const isNamed = discovery !== null || initialCluster.some(member => member.name === name)
  if (initialClusterState === 'existing' || (autoJoin && !isNamed)) return 'joins an existing cluster'
  if (discovery !== null) return 'new cluster, with the members from discovery'
  const members = initialCluster.map(({ name, peerUrls }) => `${name} at ${peerUrls.join(' and ')}`)
  return `new cluster of ${members.length} ${members.length === 1 ? 'member' : 'members'}: ${members.join(', ')}`
}
