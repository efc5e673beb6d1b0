import { MalformedError } from '@kvorum/model'

/**
 * Everything behind `/kv/` is the key, with its slashes. The router would read it as text, join slashes and find some too
 * long: it is shown the same path for all keys.
 */
export const KEY_PATH = '/kv/key'
/** Whether a path is one of this API, with that of services, as it was sent or as it is routed. */
export const isAboutKeys = (url: string): boolean => /^\/(?:kv|services)(?:[/?]|$)/.test(url)

/** A request may name the whole URL (RFC 9112, section 3.2.2). */
const withoutOrigin = (url: string): string => url.replace(/^https?:\/\/[^/?]*(?=\/)/i, '')

export const routedPath = (url: string): string => withoutOrigin(url).replace(/^\/kv\/[^?]*/, KEY_PATH)

/** The key in a URL as it came. It need not be text. */
export function keyIn(url: string): Buffer {
  const path = withoutOrigin(url).slice('/kv/'.length).split('?', 1)[0]!
  if (/%(?![0-9a-f]{2})/i.test(path))
    throw new MalformedError(
      'a % in the path must be followed by two hexadecimal digits: write %25 for a literal %',
    )
  const decoded = path.replaceAll(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
  return Buffer.from(decoded, 'latin1')
}
