import type { ClusterEvent } from '@kvorum/model'

/** As many as the page holds, however long it is open. */
export const EVENTS_MAX = 1000

const nameOf = ({ member, number }: ClusterEvent): string => `${member} ${number}`

/**
 * What is known with what has come, the newest first. Events of a member that is gone stay: they are the ones that tell
 * why.
 */
export function merged(
  known: readonly ClusterEvent[],
  come: readonly ClusterEvent[],
): readonly ClusterEvent[] {
  const names = new Set(known.map(nameOf))
  const fresh = come.filter(event => !names.has(nameOf(event)))
  if (fresh.length === 0) return known
  return [...known, ...fresh].sort(newestFirst).slice(0, EVENTS_MAX)
}

const newestFirst = (a: ClusterEvent, b: ClusterEvent): number =>
  Date.parse(b.time) - Date.parse(a.time) || (a.member === b.member ? b.number - a.number : 0)

/** Whether events may have been missed in between: an answer that begins with something new goes back too little. */
export const hasGap = (known: readonly ClusterEvent[], come: readonly ClusterEvent[]): boolean => {
  const names = new Set(known.map(nameOf))
  return known.length > 0 && come.length > 0 && !come.some(event => names.has(nameOf(event)))
}

/** One thing that has happened, as one or several members tell it. */
export interface Happening {
  /** Of the first of them. */
  readonly event: ClusterEvent
  readonly members: readonly string[]
}

/** Members tell the same of an election within this time. */
const SAME_MS = 5000

/** Joins what several members tell alike; a member that tells it twice has seen it twice. `events`: newest first. */
export function happenings(events: readonly ClusterEvent[]): readonly Happening[] {
  const found: { event: ClusterEvent; members: string[] }[] = []
  const latest = new Map<string, (typeof found)[number]>()
  for (const event of events) {
    const name = event.memberName || event.member
    const words = JSON.stringify([event.kind, event.text, event.facts])
    const same = latest.get(words)
    if (
      same !== undefined &&
      !same.members.includes(name) &&
      Date.parse(same.event.time) - Date.parse(event.time) < SAME_MS
    ) {
      same.members.push(name)
      continue
    }
    const happening = { event, members: [name] }
    latest.set(words, happening)
    found.push(happening)
  }
  for (const { members } of found) members.sort()
  return found
}
