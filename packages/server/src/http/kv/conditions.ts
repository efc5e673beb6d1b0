import type { IncomingHttpHeaders } from 'node:http'
import { MalformedError } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'

/** What a request demands of its key, by `If-Match` and `If-None-Match`. */
export type Condition =
  | { readonly kind: 'none' }
  /** `*` */
  | { readonly kind: 'present' | 'absent' }
  /** The last change of the key was at one of these revisions, or at none of them. */
  | { readonly kind: 'oneOf' | 'noneOf'; readonly revisions: readonly number[] }

export function conditionOf(headers: IncomingHttpHeaders): Condition {
  const { 'if-match': match, 'if-none-match': noneMatch } = headers
  if (match !== undefined && noneMatch !== undefined)
    throw new MalformedError('If-Match and If-None-Match cannot be sent together')
  if (match !== undefined)
    return match.trim() === '*'
      ? { kind: 'present' }
      : { kind: 'oneOf', revisions: revisionsOf('If-Match', match, false) }
  if (noneMatch === undefined) return { kind: 'none' }
  return noneMatch.trim() === '*'
    ? { kind: 'absent' }
    : { kind: 'noneOf', revisions: revisionsOf('If-None-Match', noneMatch, true) }
}

/** Of a list; a number without quotes is taken, too. */
const TAG = /^\s*(?:(W\/)?"([^"]*)"|(\d+))\s*(?:,|$)/

/**
 * Tags of other servers match nothing here. Proxies that compress answers make tags weak; those name a value well enough to
 * read it, but not to change it (RFC 9110).
 */
function revisionsOf(name: string, header: string, weak: boolean): readonly number[] {
  const revisions: number[] = []
  for (let rest = header; rest.trim() !== '';) {
    const [all, isWeak, quoted, bare] = TAG.exec(rest) ?? []
    if (all === undefined) throw new MalformedError(`${name} must be *, or an ETag such as "12"`)
    // As a tag it would match nothing, and a write meant only to create its key would overwrite it.
    if (quoted === '*') throw new MalformedError(`write the * in ${name} without quotes`)
    const revision = Number(/^\d+$/.test(quoted ?? bare!) ? (quoted ?? bare) : Number.NaN)
    if (Number.isSafeInteger(revision) && (weak || isWeak === undefined)) revisions.push(revision)
    rest = rest.slice(all.length)
  }
  return revisions
}

/** `revision`: of the key's last change; null: there is no such key. */
export function holds(condition: Condition, revision: number | null): boolean {
  switch (condition.kind) {
    case 'none':
      return true
    case 'present':
      return revision !== null
    case 'absent':
      return revision === null
    case 'oneOf':
      return revision !== null && condition.revisions.includes(revision)
    case 'noneOf':
      return revision === null || !condition.revisions.includes(revision)
  }
}

type Compare = Init<pb.Compare>
const { MOD, CREATE } = pb.CompareCompareTarget
const { EQUAL, NOT_EQUAL } = pb.CompareCompareResult

/** The same for a transaction, where one revision is asked for at most. */
export function comparesOf(condition: Condition, key: Uint8Array): readonly Compare[] {
  const exists = (result: number): Compare => ({ key, target: CREATE, result, create_revision: 0 })
  const changedAt = (result: number) => (revision: number) => ({
    key,
    target: MOD,
    result,
    mod_revision: revision,
  })
  switch (condition.kind) {
    case 'none':
      return []
    case 'present':
      return [exists(NOT_EQUAL)]
    case 'absent':
      return [exists(EQUAL)]
    case 'oneOf':
      return [exists(NOT_EQUAL), ...condition.revisions.map(changedAt(EQUAL))]
    case 'noneOf':
      // A transaction compares a missing key as revision 0.
      return condition.revisions.filter(revision => revision > 0).map(changedAt(NOT_EQUAL))
  }
}
