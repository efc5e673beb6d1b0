import { session } from './session.js'

/** Text that was typed for a key and not saved yet. */
export interface Draft {
  readonly name: string
  readonly text: string
  /** Of the version that it was begun from, so that saving it overwrites no later one; 0: the key is new. */
  readonly revision: number
}

/** The place of the draft for a new key; no key has this name. */
export const NEW_KEY = ''

/** By the names of their keys. They outlast a change of view and a new log-in, but not the page. */
export const drafts = new Map<string, Draft>()

export const DISCARD = 'Discard your unsaved changes?'

/** What one user has typed is not left for the next, and the browser asks before it closes the page. */
export function guardDrafts(): void {
  let author = session.value?.user
  session.follow(() => {
    if (session.value === null) return
    if (author !== undefined && author !== session.value.user) drafts.clear()
    author = session.value.user
  })
  addEventListener('beforeunload', event => {
    if (drafts.size > 0) event.preventDefault()
  })
}
