import { Refusal, refusalOf } from './refusal.js'
import { session } from './session.js'

export interface Question {
  readonly body?: string
  readonly signal?: AbortSignal
  readonly timeoutMs?: number
  /** Without the token of whoever is logged in. */
  readonly isAnonymous?: boolean
}

const TIMEOUT_MS = 15_000

/** Asks the member that served this page; rejects with a Refusal. With a body it is a POST. */
export async function ask(path: string, question: Question = {}): Promise<Response> {
  const { body, signal, timeoutMs = TIMEOUT_MS, isAnonymous = false } = question
  const timeout = AbortSignal.timeout(timeoutMs)
  const token = isAnonymous ? undefined : session.value?.token
  const options: RequestInit = {
    cache: 'no-store',
    // Otherwise the browser itself asks for a name and a password.
    credentials: 'omit',
    signal: signal === undefined ? timeout : AbortSignal.any([signal, timeout]),
    headers: token === undefined ? {} : { Authorization: `Bearer ${token}` },
    ...(body === undefined ? {} : { method: 'POST', body }),
  }
  let response: Response
  try {
    response = await fetch(path, options)
  } catch (error) {
    if (signal?.aborted === true) throw error
    throw new Refusal('gone', 'The member is not responding.')
  }
  if (response.ok) return response
  const refusal = refusalOf(response.status, await response.text())
  // The token is no longer good for anything.
  if (refusal.kind === 'logIn' && token !== undefined && session.value?.token === token) session.set(null)
  throw refusal
}

export async function askJson<Value>(path: string, question: Question = {}): Promise<Value> {
  const response = await ask(path, question)
  try {
    return (await response.json()) as Value
  } catch {
    throw new Refusal('gone', 'The response was cut off.')
  }
}
