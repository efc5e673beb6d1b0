import type { GroupId, KeyRange, NodeId } from '@kvorum/model'
import type { Observer } from '../cluster/observer.js'

/** Who is told what nodes do. An observer judges it, too. */
export type Witness = Pick<
  Observer,
  'begin' | 'ended' | 'persisted' | 'afterTurn' | 'storeSynced' | 'mark' | 'resumed' | 'dismissed' | 'wiped'
> & {
  readonly invariants: Pick<Observer['invariants'], 'observe'>
  readonly members: { isRemoved(node: NodeId): boolean }
  /** Whose state is to be read from the disks for it. */
  readonly truths: {
    readonly ever: readonly { readonly group: GroupId; readonly range: KeyRange | null }[]
  }
}

const nothing = (): void => undefined

/** For runs that are about the clients of the nodes. */
export const NO_WITNESS: Witness = {
  begin: found => ({ found, admitted: found.admitted, map: null, replicas: new Map() }),
  ended: nothing,
  persisted: nothing,
  afterTurn: nothing,
  storeSynced: nothing,
  resumed: (_state, _now, _unread, runTimers) => runTimers(),
  mark: ({ index, term }) => ({ index, term }) as ReturnType<Observer['mark']>,
  invariants: { observe: nothing },
  members: { isRemoved: () => false },
  truths: { ever: [] },
  dismissed: nothing,
  wiped: nothing,
}
