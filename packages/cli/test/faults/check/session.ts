import type { Entry } from '@kvorum/client'

/** A write to keys of its own that was sent several times under one sequence number. */
export interface SessionWrite {
  readonly keys: readonly string[]
  /** The revision in each answer. */
  readonly answers: readonly number[]
}

export type StoredKeys = ReadonlyMap<string, Pick<Entry, 'version' | 'modRevision'>>

/** The version of a key counts its puts, so it shows a write that was applied twice. */
export function* checkSession({ keys, answers }: SessionWrite, stored: StoredKeys): Generator<string> {
  if (new Set(keys.map(key => stored.get(key)?.modRevision)).size > 1)
    yield `${keys.join(' and ')} were not written together`
  for (const key of keys) {
    const entry = stored.get(key)
    if (entry === undefined) {
      if (answers.length > 0) yield `${key} was acknowledged, but is lost`
    } else if (entry.version !== 1) yield `${key} was written ${entry.version} times`
    else if (answers.some(revision => revision !== entry.modRevision))
      yield `${key} was written at revision ${entry.modRevision}, but the answers were ${answers.join(', ')}`
  }
}
