import type { Refusal } from '../data/refusal.js'
import { LogIn, UNKNOWN_USER } from './logIn.js'

/** In place of what could not be read. */
export function Refused({ refusal, again }: { refusal: Refusal; again: () => void }) {
  if (refusal.kind === 'logIn') return <LogIn reason={UNKNOWN_USER} />
  return (
    <p role="alert" class="problem">
      {refusal.message}{' '}
      <button type="button" onClick={again}>
        Try again
      </button>
    </p>
  )
}
