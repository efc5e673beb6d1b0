import type { BalanceStep, GroupId, MergeStep, Millis } from '@kvorum/model'
import { planMerge, type BalanceCluster, type MetaCommand, type MetaState } from '@kvorum/placement'
import { metaOf } from '../state/membership.js'
import type { NodeState } from '../state/state.js'
import type { BalanceOptions } from '../state/types.js'
import { splitBytesOf } from './splitView.js'

/** The next step towards a merge, by what the leaders of shards have told this node. */
export function mergeStepOf(
  state: NodeState,
  meta: MetaState,
  cluster: BalanceCluster,
  now: Millis,
): MergeStep | BalanceStep | null {
  const { balance } = state.options
  if (balance === undefined || balance.mergeBytes === 0) return null
  const quiet = new Map<GroupId, number>()
  for (const { group, epoch } of meta.shards.shards) {
    const load = state.loads.told.get(group)
    // One that has moved to its readers reports no requests, but keeps its weight.
    if (load?.epoch !== epoch || load.weight.units > 0) continue
    if (now - load.quietSince >= balance.hotForMs) quiet.set(group, load.bytes)
  }
  return planMerge(cluster, quiet, mergeBytesOf(meta, balance))
}

/** A merged shard has to double before it is split again. */
const mergeBytesOf = (meta: MetaState, balance: BalanceOptions): number =>
  Math.min(balance.mergeBytes, splitBytesOf(meta, balance) / 2 || Infinity)

/** Null: the command is no merge, or the merged shard would not be split again at once. */
export function whyTooLarge(state: NodeState, command: MetaCommand): string | null {
  const meta = metaOf(state)
  if (command.kind !== 'mergeShards' || meta === null) return null
  const bytesMax = splitBytesOf(meta, state.options.balance)
  const bytesOf = (id: GroupId): number => {
    const told = state.loads.told.get(id)
    const isCurrent = meta.shards.shards.some(({ group, epoch }) => group === id && epoch === told?.epoch)
    return isCurrent ? told!.bytes : (state.groups.get(id)?.machine.shard?.logicalBytes ?? 0)
  }
  const bytes = bytesOf(command.groups[0]) + bytesOf(command.groups[1])
  return bytesMax === 0 || bytes <= bytesMax
    ? null
    : `together they have ${bytes} bytes, but --shard-split-size is ${bytesMax}`
}
