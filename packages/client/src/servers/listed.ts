import type { pb } from '@kvorum/protocol'
import { parseEndpoint } from '../endpoint.js'
import { SERVERS_MAX, type Found } from './srv.js'

/** Where a server listens that listens everywhere; nobody else reaches it there. */
const EVERYWHERE = /^(?:0\.0\.0\.0|\[::\]):/

/**
 * Where the members say that they serve clients, one address of each. Members that have not started serve nobody. Who speaks TLS
 * goes on doing so, and who does not has nothing to do it with.
 */
export const listedIn = (
  members: readonly pb.Member[],
  isSecure: boolean,
  isKnown: (address: string) => boolean,
): readonly Found[] =>
  members
    .filter(({ name }) => name !== '')
    .flatMap(({ clientURLs, isLearner }) => {
      const usable = ownAmong(
        clientURLs.filter(url => isUsable(url, isSecure)),
        members,
      )
      const endpoint = usable.find(url => isKnown(parseEndpoint(url).target)) ?? usable[0]
      return endpoint === undefined ? [] : [{ endpoint, weight: null, isLearner }]
    })
    .slice(0, SERVERS_MAX)

/** A URL that several members list, such as the same port on 127.0.0.1, counts only if the member has no other. */
function ownAmong(urls: readonly string[], members: readonly pb.Member[]): readonly string[] {
  const own = urls.filter(url => members.filter(({ clientURLs }) => clientURLs.includes(url)).length === 1)
  return own.length > 0 ? own : urls
}

function isUsable(url: string, isSecure: boolean): boolean {
  try {
    const { target, scheme } = parseEndpoint(url)
    return !EVERYWHERE.test(target) && (scheme === 'https' || scheme === 'unixs') === isSecure
  } catch {
    return false
  }
}
