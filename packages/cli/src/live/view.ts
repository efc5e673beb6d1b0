import type { RawResponse } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'

export type Status = RawResponse<'etcdserverpb.Maintenance/Status'>

/** One member as it was found a moment ago. */
export interface MemberView {
  readonly name: string
  /** Where it was asked; '' where it tells no address. */
  readonly endpoint: string
  /** Null where it gave no answer, for this reason. */
  readonly status: Status | null
  readonly reason: string
  readonly tookMs: number
}

/** The cluster as its members told it. */
export interface View {
  readonly members: readonly MemberView[]
  /** Null where nobody tells: servers of etcd have none, and without a leader nobody knows. */
  readonly shards: pb.ListShardsResponse | null
  /** '' where there is nothing to tell. */
  readonly shardsProblem: string
}

/** How bad it is: the worst comes first, and has a mark at the beginning of its line. */
export type Grade = 'bad' | 'odd' | 'well'

export const RANKS: Readonly<Record<Grade, number>> = { bad: 0, odd: 1, well: 2 }

export interface Row {
  readonly grade: Grade
  /** Where there are fewer than titles, the last one takes the room of the rest. */
  readonly cells: readonly string[]
}

/** The newest that a member has reported; null: none has answered. */
export function revisionOf({ members }: View): number | null {
  const revisions = members.flatMap(({ status }) => status?.header?.revision ?? [])
  return revisions.length === 0 ? null : Math.max(...revisions)
}
