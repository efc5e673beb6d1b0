import { askPreface, type PeerTls } from '@kvorum/peer'
import type { ServerConfig } from '../config/config.js'
import { memberIdOf, type IdRule } from '../identity.js'
import { addressOf } from '../node/address.js'
import { foundedBy } from './founders.js'

const ANSWER_MS = 1_000

/**
 * How the ids of the cluster were computed that this founder belongs to, if it runs already: one that older releases began
 * keeps its ids. Then a founder that starts late finds its place, and one whose directory was wiped is recognised.
 */
export async function ruleInUse(config: ServerConfig, tls: PeerTls | null): Promise<IdRule> {
  return (await rulesOfOthers(config, tls)).flat().includes('lengths') ? 'lengths' : 'etcd'
}

/** Whether most of the other listed members run in another cluster. The one that these settings found could not begin. */
export async function isShutOut(config: ServerConfig, tls: PeerTls | null): Promise<boolean> {
  const others = await rulesOfOthers(config, tls)
  return others.filter(found => found.includes('otherCluster')).length > others.length / 2
}

/** For each peer URL of each other member: by which rule it is in the cluster of these settings. Null: no answer. */
function rulesOfOthers(
  config: ServerConfig,
  tls: PeerTls | null,
): Promise<(IdRule | 'otherCluster' | null)[][]> {
  const { initialCluster, initialClusterToken: token, advertisePeerUrls } = config
  const others = initialCluster.filter(({ peerUrls }) => peerUrls.join() !== advertisePeerUrls.join())
  const asks = async (url: string, peerUrls: readonly string[], rule: IdRule) =>
    askPreface(
      addressOf(url),
      {
        cluster: foundedBy(config, rule).cluster,
        from: memberIdOf(advertisePeerUrls, token, rule),
        to: memberIdOf(peerUrls, token, rule),
        lane: 'bulk',
      },
      ANSWER_MS,
      tls,
    )
  const ruleAt = async (url: string, peerUrls: readonly string[]) => {
    for (const rule of ['etcd', 'lengths'] as const) {
      const answer = await asks(url, peerUrls, rule)
      if (answer !== 'otherCluster') return answer === null ? null : rule
    }
    return 'otherCluster' as const
  }
  return Promise.all(others.map(({ peerUrls }) => Promise.all(peerUrls.map(url => ruleAt(url, peerUrls)))))
}
