import { randomBytes } from 'node:crypto'
import { nodeId, ok, refuse, type ClientRequest, type NodeId, type Result } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { parseAdvertisedUrl } from '../config/urls.js'

/** What a member that asks to be added is added with; null: nobody could dial it. */
export function additionOf(given: readonly string[], strict: boolean): ClientRequest | null {
  const urls = peerUrlsOf(given)
  if (!urls.ok) return null
  const member = { node: freshId(), peerUrls: urls.value, learner: false, strict }
  return { kind: 'meta', command: encodeMetaCommand({ kind: 'addMember', ...member }) }
}

/** Random, so that it is nobody's and never was. */
export function freshId(): NodeId {
  const id = randomBytes(8).readBigUInt64BE(0)
  return nodeId(id === 0n ? 1n : id)
}

/** At least one, each one that others could dial; sorted, each once. */
export function peerUrlsOf(given: readonly string[]): Result<readonly string[]> {
  const urls = new Set<string>()
  for (const text of given) {
    const url = parseAdvertisedUrl(text)
    if (!url.ok || url.value.endpoint.port === 0) return refuse('memberUrlsInvalid')
    urls.add(url.value.href)
  }
  return urls.size === 0 ? refuse('memberUrlsInvalid') : ok([...urls].sort())
}
