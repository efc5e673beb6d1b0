import type { pb } from '@kvorum/protocol'
import { invalid } from './error.js'

export interface Member {
  readonly id: bigint
  /** Empty for a member that has not started yet. */
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
  readonly isLearner: boolean
}

/** The status of a server, and of the cluster as this server sees it. */
export interface Status {
  readonly clusterId: bigint
  readonly memberId: bigint
  /** 0n if no leader is known. */
  readonly leaderId: bigint
  readonly isLeader: boolean
  readonly isLearner: boolean
  readonly version: string
  readonly revision: number
  readonly raftTerm: number
  readonly raftIndex: number
  readonly raftAppliedIndex: number
  /** Size of the database in bytes, and the part of it in use. */
  readonly dbSize: number
  readonly dbSizeInUse: number
  /**
   * The quota in bytes, above which the NOSPACE alarm is raised; 0 if the server does not report it (etcd before 3.6).
   */
  readonly dbSizeQuota: number
  /** Current problems, such as an alarm or a missing leader. */
  readonly errors: readonly string[]
}

export const memberOf = (message: pb.Member): Member => ({
  id: message.ID,
  name: message.name,
  peerUrls: message.peerURLs,
  clientUrls: message.clientURLs,
  isLearner: message.isLearner,
})

export const statusOf = (message: pb.StatusResponse): Status => ({
  clusterId: message.header?.cluster_id ?? 0n,
  memberId: message.header?.member_id ?? 0n,
  leaderId: message.leader,
  isLeader: message.leader !== 0n && message.leader === message.header?.member_id,
  isLearner: message.isLearner,
  version: message.version,
  revision: message.header?.revision ?? 0,
  raftTerm: message.raftTerm,
  raftIndex: message.raftIndex,
  raftAppliedIndex: message.raftAppliedIndex,
  dbSize: message.dbSize,
  dbSizeInUse: message.dbSizeInUse,
  dbSizeQuota: message.dbSizeQuota,
  errors: message.errors,
})

export function urlsOf(peerUrls: readonly string[]): string[] {
  if (Array.isArray(peerUrls) && peerUrls.every(url => typeof url === 'string')) return [...peerUrls]
  throw invalid('peer URLs must be an array of strings')
}
