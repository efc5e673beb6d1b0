import type { EventKind } from '@kvorum/model'
import { STARTS_OVER } from '../replacement/unusableStore.js'
import { RECOVERED } from '../snapshot/recoveryRecord.js'

/** How lines of the log begin that tell of damage on this member's disk. */
export const DAMAGE_TEXTS: readonly string[] = [
  'A replica is damaged on this node',
  'The log of a replica is damaged',
  'The state store is damaged',
  'log entries are damaged',
  STARTS_OVER,
]

/** Lines of the log that are events, by their text. Of the others only warnings and errors are, as `other`. */
export const EVENT_KINDS: Readonly<Record<string, EventKind>> = {
  'Leader elected': 'election',
  'This node became leader': 'election',
  'This node is no longer leader': 'election',
  'Transferring the leadership of a shard': 'election',
  'This member is slow. It gives its leaderships to other members until it has recovered': 'process',
  'This member is fast enough again, and may lead': 'process',
  'Changing the members of a group': 'member',
  'A removed member has left all groups on this node': 'member',
  'Refused a member because of its data directory': 'member',
  'Splitting a shard': 'shard',
  'Shard split': 'shard',
  'Merging two shards': 'shard',
  'Shards merged': 'shard',
  'A shard cannot be split at the requested key': 'shard',
  'Moving a replica': 'shard',
  'A shard replica is assigned to this node again': 'shard',
  'A shard replica moved to another node: deleting its data here': 'shard',
  'Disk space is available again: accepting writes': 'disk',
  'The disk is nearly full. Where this node is leader, it refuses writes that need space. Free up disk space':
    'disk',
  'The disk is full. This node still votes and serves reads, but acknowledges no client writes. Free up disk space':
    'disk',
  'The disk is nearly full. The state store waits for free space': 'disk',
  'No direct connection to a member: messages to it go through another member': 'network',
  'Data check failed: a member has different data from the others': 'data',
  'Data check: another member has different data': 'data',
  'Alarm NOSPACE raised: writes that need space are refused until it is cleared': 'disk',
  'Alarm NOSPACE cleared': 'disk',
  'Alarm CORRUPT raised: requests are refused until it is cleared': 'data',
  'Alarm CORRUPT cleared': 'data',
  [RECOVERED]: 'data',
  [STARTS_OVER]: 'repair',
  'Removed a dead member to make way for a new one (--auto-replace)': 'member',
  'Snapshot installed': 'repair',
  'Backup made': 'data',
  'Sending a snapshot to a follower that is behind the purged log': 'repair',
  'This member has started': 'process',
  'This member is stopping': 'process',
}
