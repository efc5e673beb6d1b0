import { compareBytes } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import { keysOf, next } from '../past/differences.js'
import { ALL_KEYS } from './cluster.js'
import { diverged } from './failures.js'
import type { Change } from './history.js'
import { forScans, type Pair } from './side.js'

const NUMBERS = ['create_revision', 'mod_revision', 'version', 'lease'] as const

export const shown = (key: Uint8Array): string => JSON.stringify(Buffer.from(key).toString())

function fieldThatDiffers(source: pb.KeyValue, copy: pb.KeyValue): string | null {
  if (compareBytes(source.value, copy.value) !== 0) return 'value'
  return NUMBERS.find(field => source[field] !== copy[field]) ?? null
}

/** Compares every key at one revision, and throws at the first difference. Returns the number of keys. */
export async function compareKeys(
  { source, destination }: Pair,
  revision: number,
  stop: AbortSignal,
): Promise<number> {
  const [originals, copies] = [
    keysOf(forScans(source), ALL_KEYS, revision),
    keysOf(forScans(destination), ALL_KEYS, revision),
  ]
  const differs = ({ key }: pb.KeyValue, how: string): Error =>
    diverged(`at revision ${revision}, the key ${shown(key)} ${how}`)
  for (let count = 0; ; count++) {
    stop.throwIfAborted()
    const [original, copy] = await Promise.all([next(originals), next(copies)])
    if (original === null && copy === null) return count
    const order = original === null ? 1 : copy === null ? -1 : compareBytes(original.key, copy.key)
    if (order < 0) throw differs(original!, 'exists only in the source')
    if (order > 0) throw differs(copy!, 'exists only in the destination')
    const field = fieldThatDiffers(original!, copy!)
    if (field !== null) throw differs(original!, `has a different ${field}`)
  }
}

const isSameEvent = (a: pb.Event, b: pb.Event): boolean =>
  a.type === b.type && compareBytes(a.kv!.key, b.kv!.key) === 0 && fieldThatDiffers(a.kv!, b.kv!) === null

/** Throws unless a revision did the same in both clusters. */
export function compareChanges(original: Change, { events, revision }: Change): void {
  if (
    events.length === original.events.length &&
    events.every((event, i) => isSameEvent(event, original.events[i]!))
  )
    return
  throw diverged(`its revision ${revision}, which changes ${shown(events[0]!.kv!.key)}, is a different write`)
}
