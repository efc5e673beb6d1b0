import type { RecoveredShard, RecoveryRecord } from '@kvorum/server'
import { quote } from './quote.js'
import { tableText } from './table.js'

const HEAD = ['SHARD', 'FROM', 'TO', 'COPY OF', 'REVISION', 'LAST ENTRY', 'MAY BE MISSING']

/** The plan of `kvorum recover`, for people. */
export const recoveryText = (plan: RecoveryRecord): string =>
  [
    `Members left: ${plan.survivors.join(', ')}. Lost: ${plan.lostMembers.join(', ') || 'none'}.`,
    tableText(HEAD, plan.shards.map(rowOf)),
    ...plan.warnings.map(warning => `Warning: ${warning}`),
    ...adviceOn(plan),
  ].join('\n')

const keyText = (key: string | null): string => (key === null ? '-' : quote(Buffer.from(key, 'base64')))

function rowOf(shard: RecoveredShard): string[] {
  const keys = [String(shard.shard), keyText(shard.from), keyText(shard.to)]
  if (shard.kind === 'lost') return [...keys, '-', '-', '-', 'all of it']
  const missing = shard.kind === 'complete' ? 'nothing' : `writes after revision ${shard.exactUpTo}`
  return [...keys, shard.member, String(shard.revision), shard.lastEntry ?? '?', missing]
}

function* adviceOn({
  shards,
  survivors,
  lostMembers,
  revision,
  exactUpTo,
  oldest,
}: RecoveryRecord): Generator<string> {
  if (survivors.length > lostMembers.length && shards.every(({ kind }) => kind === 'complete'))
    yield 'Most members are left. Try to start them first, and replace the others: kvorum member replace.'
  else yield 'The latest changes to users, roles and leases may be missing.'
  if (shards.some(shard => shard.kind !== 'lost' && shard.revision > revision))
    yield `Writes after revision ${revision} are left out.`
  if (shards.length === 1 || exactUpTo === revision) return
  yield `After revision ${exactUpTo}, a transaction over several shards may be in some of them only.`
  if (exactUpTo >= oldest) yield `To rule that out, and give up all later writes, add --rev=${exactUpTo}.`
}
