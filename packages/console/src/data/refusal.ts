export type RefusalKind =
  /** There was no answer. */
  | 'gone'
  /** The cluster wants to know who asks. */
  | 'logIn'
  /** This user may not. */
  | 'denied'
  /** The revision is no longer in the history. */
  | 'compacted'
  | 'other'

/** A request that brought nothing, with a sentence that says why. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly kind: RefusalKind

  constructor(kind: RefusalKind, message: string) {
    super(message)
    this.kind = kind
  }
}

/** As the JSON gateway and the routes below /kv write it. */
interface Answer {
  readonly code?: number | string
  readonly message?: string
  readonly title?: string
  readonly detail?: string
  readonly next?: string
}

const ANONYMOUS =
  /user name is empty|invalid auth token|revision in auth|authentication is not enabled.*token/i

/** `text`: the body of an answer with this status. */
export function refusalOf(status: number, text: string): Refusal {
  const { code, message, title, detail, next } = parsed(text)
  const told = title === undefined ? (message ?? '') : [title, detail].filter(Boolean).join(': ')
  if (status === 401 || ANONYMOUS.test(told)) return new Refusal('logIn', 'Log in to see this.')
  if (status === 403) return new Refusal('denied', 'You do not have permission for this.')
  if (code === 'compacted' || /has been compacted/.test(told))
    return new Refusal('compacted', 'This part of the history has been compacted.')
  const sentence = sentenceOf(
    told.replace(/^etcdserver: /, '') || `The server responded with status ${status}`,
  )
  return new Refusal('other', next === undefined ? sentence : `${sentence} ${next}`)
}

function parsed(text: string): Answer {
  try {
    const value = JSON.parse(text) as unknown
    return typeof value === 'object' && value !== null ? value : {}
  } catch {
    return text.length > 0 && text.length < 200 ? { message: text.trim() } : {}
  }
}

const sentenceOf = (text: string): string => {
  const upper = text.charAt(0).toUpperCase() + text.slice(1)
  return /[.!?]$/.test(upper) ? upper : `${upper}.`
}
