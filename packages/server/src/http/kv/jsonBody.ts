import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { MalformedError } from '@kvorum/model'

export function jsonIn(body: Buffer): unknown {
  if (!isUtf8(body)) throw new MalformedError('the body is not UTF-8')
  try {
    return JSON.parse(body.toString('utf8').replace(/^\ufeff/, ''))
  } catch {
    throw new MalformedError('the body is not JSON')
  }
}

/**
 * A browser sends forms and plain text to other sites without asking them, with the password that its user gave it for them;
 * before it sends JSON it asks.
 */
export const mayBeMeant = ({ headers, headersDistinct }: IncomingMessage): boolean =>
  headers.origin === undefined || /^application\/json\b/i.test(headersDistinct['content-type']?.[0] ?? '')
