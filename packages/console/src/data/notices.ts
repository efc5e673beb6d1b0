import type { ClusterReport, Finding, ShardOverview } from '@kvorum/model'
import { counted, listText } from './format.js'
import { isOlder } from './members.js'

/** Something that an operator should know, or do something about. */
export interface Notice {
  readonly level: 'info' | 'warn' | 'error'
  /** Name of a member; '': it is about the cluster. */
  readonly member: string
  readonly text: string
  readonly next: string
  /** Those that stay raised until somebody switches them off. */
  readonly alarms: ClusterReport['alarms']
}

/** Findings that an alarm is behind. */
const ALARMS: Readonly<Record<string, string>> = { quotaFull: 'NOSPACE', dataDiffers: 'CORRUPT' }

/** What the members have found, and what can be seen of the shards; the worst first. */
export function noticesOf({ findings, alarms, shards }: ClusterReport): Notice[] {
  const notices = [
    ...withoutLeader(shards),
    ...findings.map(finding => noticeOf(finding, alarms)),
    ...underWay(shards, 'split', 'split'),
    ...underWay(shards, 'merge', 'merged'),
    ...underWay(shards, 'move', 'moved'),
  ]
  const rank = { error: 0, warn: 1, info: 2 }
  return notices.sort((a, b) => rank[a.level] - rank[b.level])
}

const noticeOf = (
  { code, severity, member, text, next }: Finding,
  alarms: ClusterReport['alarms'],
): Notice => ({
  level: severity === 'critical' ? 'error' : 'warn',
  member,
  text,
  next,
  alarms: alarms.filter(({ alarm }) => alarm === ALARMS[code]),
})

const ofCluster = (level: Notice['level'], text: string, next: string): Notice => ({
  level,
  member: '',
  text,
  next,
  alarms: [],
})

function withoutLeader(shards: readonly ShardOverview[]): Notice[] {
  const orphans = shards.filter(({ leader }) => leader === '').length
  if (orphans === 0) return []
  const which = shards.length === 1 ? 'There is no leader' : `${counted(orphans, 'shard')} without a leader`
  const next = 'One will be elected shortly if a majority of the members are running and can reach each other'
  return [ofCluster('error', `${which}: writes wait.`, next)]
}

const NAMED_MAX = 5

function underWay(
  shards: readonly ShardOverview[],
  operation: 'split' | 'merge' | 'move',
  doing: string,
): Notice[] {
  const ids = shards.filter(shard => shard.operation === operation).map(({ id }) => String(id))
  if (ids.length === 0) return []
  const [noun, verb] = ids.length === 1 ? ['Shard', 'is'] : ['Shards', 'are']
  const which = ids.length > NAMED_MAX ? counted(ids.length, 'shard') : `${noun} ${listText(ids)}`
  return [ofCluster('info', `${which} ${verb} being ${doing}.`, 'Reads and writes continue')]
}

export interface Verdict {
  readonly level: 'ok' | 'warn' | 'error'
  readonly text: string
}

/** The cluster in one sentence. */
export function verdictOf({ members }: ClusterReport, notices: readonly Notice[]): Verdict {
  const serving = members.filter(({ report }) => report?.isReady === true).length
  const problems = notices.filter(({ level }) => level !== 'info')
  const whole = members.length === 1 ? 'The member serves' : `All ${members.length} members serve`
  const older = members.filter(isOlder).length
  const part =
    `${serving} of ${members.length} members ${serving === 1 ? 'serves' : 'serve'}` +
    (older === 0 ? '' : `, no status from ${older} on an older release`)
  const text = serving === members.length ? whole : part
  if (problems.length === 0) return { level: serving === members.length ? 'ok' : 'warn', text }
  return {
    level: problems.some(({ level }) => level === 'error') ? 'error' : 'warn',
    text: `${text}; ${counted(problems.length, 'problem')}`,
  }
}
