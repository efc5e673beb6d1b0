import { askJson } from './ask.js'
import { Store } from './store.js'
import { watched } from './watched.js'

/** What the server says of the console itself. */
export interface Settings {
  readonly mode: 'read-only' | 'read-write'
  /** Of the page that it serves now. */
  readonly version: string
}

export const settings = new Store<Settings | null>(null)
/** The server has a newer page than this one. */
export const isOutdated = new Store(false)

async function readSettings(): Promise<void> {
  const now = await askJson<Settings>('/console/settings', { isAnonymous: true }).catch(() => null)
  if (now === null) return
  if (settings.value !== null && settings.value.version !== now.version) isOutdated.set(true)
  settings.set(now)
}

/** Asks when the page begins, and whenever the member has come back: it may be another release then. */
export function followSettings(): void {
  let wasGone = false
  watched.follow(() => {
    const isGone = watched.value.trouble?.kind === 'gone'
    if (wasGone && !isGone) void readSettings()
    wasGone = isGone
  })
  void readSettings()
}
