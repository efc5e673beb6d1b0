import { compareBytes, isEmptyRange, rangesOverlap, type GroupId, type KeyRange } from '@kvorum/model'
import type { NodeState } from '@kvorum/node'
import { check } from './violation.js'

interface Claim {
  readonly group: GroupId
  readonly range: KeyRange
}

/** I61: on one node, keys belong to one replica with a state at most, and none of its keys are being deleted with another one. */
export function checkClaims({ groups, replicas, options }: NodeState): void {
  const claims: Claim[] = []
  for (const { id, machine, quarantined } of groups.values())
    if (machine.shard !== null && !machine.installing && quarantined === null)
      claims.push({ group: id, range: machine.shard.range })
  for (const [group, { phase, range }] of replicas.retired)
    if (phase === 'clearing' && !isEmptyRange(range)) claims.push({ group, range })
  claims.sort((a, b) => compareBytes(a.range.start, b.range.start))
  for (let at = 1; at < claims.length; at++) {
    const [one, other] = [claims[at - 1]!, claims[at]!]
    check(!rangesOverlap(one.range, other.range), 'I61', () => ({
      member: options.name,
      group: one.group,
      other: other.group,
    }))
  }
}
