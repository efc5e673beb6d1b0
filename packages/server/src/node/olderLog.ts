import type { Recovered } from '@kvorum/storage'

export type RecoveredLog = Extract<Recovered, { kind: 'recovered' }>

export const OLDER_LOG =
  'The log is older than the state store, so it may be missing votes and acknowledged writes.'

/**
 * A start is durable in the log before the state store hears of it. So if the store knows a later start, the log is an older copy
 * or has lost its newest segments. In a log with damage, the record of that start may just be unreadable.
 */
export function lacksLastStart({ boot, findings }: RecoveredLog, lastStart: number | null): boolean {
  if (findings.some(each => each.found === 'damagedIdentity' || each.decision === 'failAll')) return false
  return (lastStart ?? 0) > (boot?.boot ?? 0)
}
