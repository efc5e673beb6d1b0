import { STATUS_CODES } from 'node:http'
import type { KvError, Outcome } from '@kvorum/model'
import { errorFor, OUTCOME_HEADER } from '@kvorum/protocol'
import type { Answer } from './answer.js'
import { PROBLEMS, type ProblemCode, type ProblemKind } from './problemTable.js'

export const PROBLEM_TYPE = 'application/problem+json'

/** The page about this API has a line for each. */
export const problemLink = (code: string): string => `/openapi#${code}`

/** Browsers ask for a name and a password then. A token does as well. */
const CHALLENGE = 'Basic realm="kvorum", charset="UTF-8"'
/** Seconds. */
const RETRY_AFTER = '1'

export interface ProblemFacts {
  readonly detail?: string
  /** Of a write. */
  readonly outcome?: Outcome
  readonly headers?: Answer['headers']
  readonly compactRevision?: number
}

/** A refusal as RFC 9457 has it, with its code and with what to do next. */
export function problem(code: ProblemCode, facts: ProblemFacts = {}): Answer {
  return written(code, PROBLEMS[code] ?? internal, facts)
}

const internal = PROBLEMS.internal!

/** A refusal of the store. One that nobody is expected to meet here has the text that all clients get. */
export function problemOf(error: KvError): Answer {
  const { http, message } = errorFor(error)
  const { code, outcome, compactRevision } = error
  const known = PROBLEMS[code]
  const detail = known === undefined ? message : error.detail
  return written(code, known ?? rare(http), {
    outcome,
    ...(detail !== undefined && { detail }),
    ...(compactRevision !== undefined && { compactRevision }),
  })
}

const rare = (status: number): ProblemKind => ({
  status,
  title: STATUS_CODES[status] ?? '',
  next: status >= 500 ? PROBLEMS.timeout!.next : 'Fix the problem described in `detail`.',
})

function written(code: ProblemCode, { status, title, next }: ProblemKind, facts: ProblemFacts): Answer {
  const { headers, outcome, ...about } = facts
  return {
    status,
    headers: {
      'content-type': PROBLEM_TYPE,
      ...(outcome !== undefined && { [OUTCOME_HEADER]: outcome }),
      ...(status === 401 && { 'www-authenticate': CHALLENGE }),
      ...((status === 429 || status === 503) && { 'retry-after': RETRY_AFTER }),
      ...headers,
    },
    body: JSON.stringify({
      type: code in PROBLEMS ? problemLink(code) : 'about:blank',
      title,
      status,
      code,
      ...about,
      next,
      ...(outcome !== undefined && { outcome }),
    }),
  }
}
