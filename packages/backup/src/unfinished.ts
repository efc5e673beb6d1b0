import type { Revision } from '@kvorum/model'
import { isFileName } from './piece.js'
import type { Place } from './place.js'

/** Names the file that is being written, until that has its note. */
export const UNFINISHED = 'unfinished.json'

export interface Unfinished {
  readonly name: string
  /** What the cluster calls it; empty if it cannot be resumed. */
  readonly file: string
  readonly since: Revision
  /** A resumed file has the data of this time, however much later it is finished. */
  readonly takenAt: number
}

/** Null also if the record is damaged: the file is then fetched again from its start. */
export async function readUnfinished(place: Place): Promise<Unfinished | null> {
  const text = await place.readNote(UNFINISHED)
  if (text === null) return null
  try {
    const found = JSON.parse(text) as Unfinished
    return isFileName(found.name) && typeof found.file === 'string' && Number.isFinite(found.takenAt)
      ? found
      : null
  } catch {
    return null
  }
}
