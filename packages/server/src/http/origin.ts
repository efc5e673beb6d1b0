import type { IncomingHttpHeaders } from 'node:http'

/**
 * Whether a page of another origin has made a browser send this. Browsers say so in one of two headers, of which only the second
 * goes to addresses without TLS; programs send neither.
 */
export function isFromElsewhere({ host, origin, 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && origin.replace(/^https?:\/\//, '') !== host
}
