import { useState } from 'preact/hooks'
import { DISCARD, drafts } from '../data/drafts.js'
import { logIn } from '../data/gateway.js'
import type { Refusal } from '../data/refusal.js'
import { session } from '../data/session.js'
import { fieldsOf } from './fields.js'
import { useStore } from './hooks.js'

export const UNKNOWN_USER = 'This cluster requires authentication.'

/** A name and a password, for a token that this tab keeps. */
export function LogIn({ reason }: { reason: string }) {
  const [problem, setProblem] = useState('')
  const [isBusy, setIsBusy] = useState(false)
  const send = async (form: HTMLFormElement): Promise<void> => {
    const field = fieldsOf(form)
    const user = field('user')
    setIsBusy(true)
    setProblem('')
    try {
      session.set({ user, token: await logIn(user, field('password')) })
    } catch (error) {
      const { kind, message } = error as Refusal
      setProblem(
        kind === 'logIn' || /authentication failed/i.test(message)
          ? 'The name or the password is wrong.'
          : message,
      )
      setIsBusy(false)
    }
  }
  return (
    <form
      class="login"
      onSubmit={event => {
        event.preventDefault()
        void send(event.currentTarget)
      }}
    >
      <h2>Log in</h2>
      <p>{reason}</p>
      <label>
        Name
        <input name="user" autocomplete="username" autocapitalize="none" required autofocus />
      </label>
      <label>
        Password
        <input name="password" type="password" autocomplete="current-password" required />
      </label>
      {problem !== '' && (
        <p role="alert" class="problem">
          {problem}
        </p>
      )}
      <button disabled={isBusy}>Log in</button>
    </form>
  )
}

function logOut(): void {
  if (drafts.size > 0 && !confirm(DISCARD)) return
  drafts.clear()
  session.set(null)
}

export function LogOut() {
  const who = useStore(session)
  if (who === null) return null
  return (
    <button type="button" onClick={logOut}>
      Log out {who.user}
    </button>
  )
}
