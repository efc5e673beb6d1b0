import type { ClusterReport, MemberOverview } from '@kvorum/model'

export type MemberState = 'serving' | 'slow' | 'notReady' | 'silent' | 'unknown'

export const STATE_WORDS: Readonly<Record<MemberState, string>> = {
  serving: 'serving',
  slow: 'slow',
  notReady: 'not ready',
  silent: 'no answer',
  unknown: 'not known',
}

/** During an upgrade: it serves, and has not learnt yet to tell anything of itself. */
export const isOlder = (member: MemberOverview): boolean => member.isOlder === true

/** `isConnected`: whether the member that served the page answers, from which everything here is known. */
export function stateOf(
  member: MemberOverview,
  { answeredBy }: ClusterReport,
  isConnected: boolean,
): MemberState {
  const { id, report } = member
  if (!isConnected) return id === answeredBy ? 'silent' : 'unknown'
  if (report === null) return isOlder(member) ? 'unknown' : 'silent'
  if (!report.isReady) return 'notReady'
  return report.slowness === null ? 'serving' : 'slow'
}

export type LinkState = 'connected' | 'broken' | 'unknown'

/** Both have to see each other; of a silent member only the other one is asked. */
export function linkBetween(a: MemberOverview, b: MemberOverview): LinkState {
  const views = [seenBy(a, b.id), seenBy(b, a.id)].filter(view => view !== null)
  if (views.length === 0) return 'unknown'
  const isSilent = [a, b].some(member => member.report === null && !isOlder(member))
  return views.every(Boolean) && !isSilent ? 'connected' : 'broken'
}

const seenBy = ({ report }: MemberOverview, id: string): boolean | null =>
  report?.peers.find(peer => peer.id === id)?.isConnected ?? null

export const pairsOf = <Item>(items: readonly Item[]): (readonly [Item, Item])[] =>
  items.flatMap((a, at) => items.slice(at + 1).map(b => [a, b] as const))

export const nameOf = ({ members }: ClusterReport, id: string): string =>
  members.find(member => member.id === id)?.name || id

/** What the member is in the cluster, as one or two words. */
export function roleOf({ id, isLearner }: MemberOverview, { shards }: ClusterReport): string {
  if (isLearner) return 'learner'
  const leads = shards.filter(({ leader }) => leader === id).length
  if (shards.length < 2) return leads === 1 ? 'leader' : 'follower'
  return `leads ${leads} of ${shards.length}`
}

/** Addresses of the console at the other members, those first that answered last. */
export const otherConsoles = ({
  members,
  answeredBy,
}: ClusterReport): { readonly name: string; readonly url: string }[] =>
  members
    .filter(({ id }) => id !== answeredBy)
    .sort((a, b) => Number(b.report !== null) - Number(a.report !== null))
    .flatMap(({ name, clientUrls }) => {
      const url = clientUrls.find(each => /^https?:\/\//.test(each))
      return url === undefined ? [] : [{ name, url: `${url.replace(/\/$/, '')}/console` }]
    })
