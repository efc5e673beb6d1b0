import { Store } from './store.js'

/** Whoever has logged in on this page. */
export interface Session {
  readonly user: string
  readonly token: string
}

const PLACE = 'kvorum-session'

/** Kept until the tab is closed, and for no other tab. The password is not kept at all. */
export const session = new Store<Session | null>(readSession())

session.follow(() => {
  if (session.value === null) sessionStorage.removeItem(PLACE)
  else sessionStorage.setItem(PLACE, JSON.stringify(session.value))
})

function readSession(): Session | null {
  const text = globalThis.sessionStorage?.getItem(PLACE) ?? null
  return text === null ? null : (JSON.parse(text) as Session)
}
