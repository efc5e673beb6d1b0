import type { History, Operation } from '@kvorum/sim'

export type SetCall = { readonly kind: 'add'; readonly element: number } | { readonly kind: 'read' }
/** A read returns the elements, an add none. */
export type SetHistory = History<SetCall, readonly number[]>
type SetOperation = Operation<SetCall, readonly number[]>

/** Checks a set that only grows. Unlike a search for a linearization, it copes with any number of unanswered adds. */
export function* checkSet(history: SetHistory): Generator<string> {
  const adds = new Map<number, SetOperation>()
  for (const add of history) if (add.op.kind === 'add') adds.set(add.op.element, add)
  const known = knownSince(history)
  for (const read of history) {
    if (read.op.kind !== 'read' || read.result === null) continue
    const found = new Set(read.result)
    for (const [element, since] of known)
      if (since < read.call && !found.has(element)) yield `element ${element} is lost in read ${read.id}`
    for (const element of found) {
      const add = adds.get(element)
      if (add === undefined || add.call > read.return) yield `element ${element} was read before it was added`
      else if (add.outcome === 'fail') yield `element ${element} was refused, but is in read ${read.id}`
    }
  }
}

/** For each element, when a client first learned that it is in the set. */
function knownSince(history: SetHistory): Map<number, number> {
  const known = new Map<number, number>()
  for (const { op, result, return: time } of history) {
    if (result === null) continue
    for (const element of op.kind === 'add' ? [op.element] : result)
      known.set(element, Math.min(time, known.get(element) ?? Infinity))
  }
  return known
}
