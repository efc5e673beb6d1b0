import type { DiskRoomLeft } from './handle.js'

/**
 * What members tell of themselves, for people and their programs: `/cluster` and `/cluster/events` answer with it as JSON. Ids are
 * hexadecimal text, times are ISO 8601, and later releases may add fields.
 */
export interface ClusterReport {
  /** Id of the cluster. */
  readonly cluster: string
  readonly time: string
  /** Of the member that answers. */
  readonly answeredBy: string
  /** Sorted by name. */
  readonly members: readonly MemberOverview[]
  /** In the order of their keys; empty: not known here. */
  readonly shards: readonly ShardOverview[]
  /** Those that are raised: `NOSPACE` or `CORRUPT`, each with the member that raised it. */
  readonly alarms: readonly { readonly member: string; readonly alarm: string }[]
  /** What is wrong or will be, the worst first. */
  readonly findings: readonly Finding[]
}

export interface Finding {
  /** Its name, which stays. */
  readonly code: string
  readonly severity: 'critical' | 'warning'
  /** Name of the member that it is about; '': the cluster. */
  readonly member: string
  /** Tells findings of one code and member apart: a shard, a quota, a zone, or the other end of a link. */
  readonly subject?: string
  /** A sentence. */
  readonly text: string
  /** What to do about it, with the command that helps. */
  readonly next: string
}

export interface MemberOverview {
  readonly id: string
  readonly name: string
  readonly clientUrls: readonly string[]
  readonly peerUrls: readonly string[]
  readonly isLearner: boolean
  /** Absent: it is in none. */
  readonly zone?: string
  /** What it said a moment ago; null: nothing, for `silence`. */
  readonly report: MemberReport | null
  /** Why there is no report, as the end of a sentence; '' where there is one. */
  readonly silence: string
  /** It runs a release that tells nothing of itself: its silence is no trouble. */
  readonly isOlder?: true
}

export interface MemberReport {
  readonly version: string
  /** Of its own clock. */
  readonly time: string
  readonly uptimeSeconds: number
  readonly isReady: boolean
  /** Sentences for an operator: why it is not ready. */
  readonly problems: readonly string[]
  /** What makes it slow at present, so that it gives its leaderships away; null: nothing. */
  readonly slowness: string | null
  readonly diskRoom: DiskRoomLeft
  /** Processors in use, on average over the last seconds. */
  readonly cpu: number
  readonly memoryBytes: number
  /** How late the event loop ran in the last seconds: 99 of 100 times at most this. 0: measuring has just begun. */
  readonly eventLoopDelayMs: number
  /** A write to the log with its sync in the last seconds: 99 of 100 took at most this. 0: there was none. */
  readonly diskWriteMs: number
  readonly diskFreeBytes: number
  readonly diskTotalBytes: number
  /** Of the data, as the quota counts it; a quota of 0 is none. */
  readonly dataBytes: number
  readonly quotaBytes: number
  /** Those of --quotas that it has counted; absent: it runs an older release. */
  readonly quotas?: readonly QuotaUse[]
  readonly revision: number
  /** Calls of clients that this member answered, per second, over the last seconds. */
  readonly writesPerSecond: number
  readonly readsPerSecond: number
  /** How long 99 of 100 of these calls took at most. */
  readonly callMs: number
  readonly watchers: number
  /** Those that are behind. */
  readonly slowWatchers: number
  readonly leases: number
  /** When the first of its certificates expires; null: it has none. */
  readonly certificatesEnd: string | null
  /** When it last found damaged data on its disk; null or absent: it remembers none. */
  readonly lastDamage?: string | null
  /** Why its last scheduled backup failed. Null or absent: it succeeded, or the member makes no backups. */
  readonly backupFailure?: string | null
  /** Why one of the directories of that backup could not be written. Null or absent: all of them could. */
  readonly backupLeftOut?: string | null
  /** Its view of the others. */
  readonly peers: readonly { readonly id: string; readonly isConnected: boolean }[]
  readonly replicas: readonly ReplicaReport[]
}

/** How full a quota is that the member was given. */
export interface QuotaUse {
  /** `prefix:` or `user:`, and the name. */
  readonly quota: string
  readonly unit: 'bytes' | 'keys'
  readonly limit: number
  readonly used: number
}

export interface ReplicaReport {
  /** 0: the group that holds members, users and the map of the shards. */
  readonly shard: number
  readonly isLeader: boolean
  /** Entries that are committed as far as it knows, and not applied here. */
  readonly lag: number
}

/** A key as JSON has it: text where it is UTF-8. */
export type KeyInJson = string | { readonly base64: string }

export interface ShardOverview {
  readonly id: number
  readonly from: KeyInJson
  /** Null: there is no end. */
  readonly to: KeyInJson | null
  /** Id of a member; '': not known. */
  readonly leader: string
  /** Ids of members. */
  readonly replicas: readonly string[]
  /** 0: not known where this is answered. */
  readonly dataBytes: number
  readonly operation: 'none' | 'move' | 'split' | 'merge'
  /** It has no leader, and too few of its replicas are running to elect one. During a move, the old replicas count too. */
  readonly isWithoutMajority?: true
}

export type EventKind =
  'election' | 'member' | 'shard' | 'disk' | 'network' | 'data' | 'repair' | 'process' | 'other'

/** Something that happened to a member. */
export interface ClusterEvent {
  /** Of the member it happened to, growing; unique together with `member`. */
  readonly number: number
  readonly time: string
  /** Id and name. */
  readonly member: string
  readonly memberName: string
  readonly level: 'info' | 'warn' | 'error'
  readonly kind: EventKind
  readonly text: string
  /** Never keys, values or secrets. */
  readonly facts: Readonly<Record<string, unknown>>
}

/** Oldest first, of all members that answered. */
export interface ClusterEvents {
  readonly events: readonly ClusterEvent[]
  /** Members that gave no answer, whose events are missing: their names. */
  readonly silent: readonly string[]
}
