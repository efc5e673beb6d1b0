import type { ClusterId, KvNode, Level, Member, NodeId } from '@kvorum/model'
import { foundedBy } from './founding/founders.js'
import type { Names } from './founding/names.js'
import { idRuleOf, memberIdOf, type IdRule } from './identity.js'
import type { ServerConfig } from './config/config.js'
import type { PeerTls, TransportEvents } from '@kvorum/peer'
import type { TransportPort } from '@kvorum/node'
import type { Questions } from './node/questions.js'
import type { PeerTallies } from './metrics/peers.js'
import type { Logger } from './logging.js'
import { UNTIMED, type DiskTimes } from './metrics/disk.js'

/** What a server needs to make its node. The node itself comes from whoever starts the server. */
export interface NodeSetup {
  readonly config: ServerConfig
  readonly cluster: ClusterId
  readonly self: NodeId
  /** The initial members with the ids that all of them compute alike, sorted by id. */
  readonly members: readonly Member[]
  /** Where a cluster that begins is cut into shards, ascending; by default it is one. The same on all members. */
  readonly splitKeys?: readonly Uint8Array[]
  /** Replicas of each shard in a cluster that begins; absent or 0: one on every member. The same on all members. */
  readonly replicas?: number
  /** What a release must know to find the same ids in a cluster that begins; absent or null: every release does. */
  readonly level?: Level | null
  /** Runs the discovery that was skipped because the directory has a log; absent: none was skipped. */
  readonly discover?: () => Promise<ServerConfig>
  /** Looks up the hosts of peer URLs; absent: the system does. */
  readonly names?: Names
  readonly logger: Logger
  /** How the members speak TLS; null: they do not. */
  readonly peerTls: PeerTls | null
  /** Measures what the disk takes. */
  readonly diskTimes: DiskTimes
  /** Carries what members say to each other; absent: connections do, over --listen-peer-urls. */
  readonly transport?: (events: TransportEvents, peers: readonly NodeId[]) => Promise<TransportPort>
  /** Carries what members ask each other about themselves; absent: this one neither asks nor answers. */
  readonly questions?: Questions
  /** Counts what happens with other members; absent: nobody wants to know. */
  readonly peerTallies?: PeerTallies
  /** For a condition that this node cannot survive. May be called at any time, and more than once. */
  readonly fatal: (reason: string) => void
  /** For one that a node survives which is made anew, in this process or the next one. */
  readonly again: (reason: string) => void
}

/** Resolves when the node answers requests, if only with "no leader". Rejects with a StartError. */
export type CreateNode = (setup: NodeSetup) => Promise<KvNode>

/** The server cannot start, and the message is the sentence that tells the operator why. */
export class StartError extends Error {
  override readonly name = 'StartError'
  /** What it was told makes no sense, whatever is on the disk. */
  readonly isUsage: boolean

  constructor(message: string, isUsage = false) {
    super(message)
    this.isUsage = isUsage
  }
}

export function nodeSetup(
  config: ServerConfig,
  logger: Logger,
  fatal: (reason: string) => void,
  peerTls: PeerTls | null = null,
  diskTimes: DiskTimes = UNTIMED,
  again: (reason: string) => void = fatal,
): NodeSetup {
  const parts = { config, logger, fatal, again, peerTls, diskTimes }
  return { ...parts, ...idsOf(config, idRuleOf(config.level)) }
}

/** The same start, in a cluster whose ids were computed by another rule. */
export const foundersSetup = (setup: NodeSetup, rule: IdRule): NodeSetup => ({
  ...setup,
  ...idsOf(setup.config, rule),
})

const idsOf = (config: ServerConfig, rule: IdRule) => ({
  self: memberIdOf(config.advertisePeerUrls, config.initialClusterToken, rule),
  ...foundedBy(config, rule),
})
