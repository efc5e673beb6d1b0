import type { ServerConfig } from '../config/config.js'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import type { Names } from './names.js'
import { compareUrls } from './sameAddress.js'

/** `isUnclear`: it is refused only because a name could not be looked up. */
export type Agreement = Parsed<ServerConfig> & { readonly isUnclear?: true }

/**
 * The settings of a member that has no data yet, as all founders have them: --initial-cluster has to name this member
 * where --initial-advertise-peer-urls say that it is, if under other names. What it says is what the others know. Only a
 * member that joins by itself need not be there.
 */
export async function agreeOnSelf(config: ServerConfig, names: Names): Promise<Agreement> {
  const { name, initialCluster, advertisePeerUrls, autoJoin } = config
  const own = initialCluster.find(member => member.name === name)
  if (own === undefined && autoJoin) return accepted(config)
  if (own === undefined) return rejected(`--initial-cluster must contain this member, "${name}".`)
  if (own.peerUrls.join() === advertisePeerUrls.join()) return accepted(config)
  const sameness = await compareUrls(own.peerUrls, advertisePeerUrls, names)
  if (sameness.kind === 'same') return accepted({ ...config, advertisePeerUrls: own.peerUrls })
  const misfit =
    `--initial-cluster has the peer URLs ${own.peerUrls.join(',')} for "${name}", ` +
    `but --initial-advertise-peer-urls are ${advertisePeerUrls.join(',')}`
  if (sameness.kind === 'different') return rejected(`${misfit}.`)
  const reason = `${misfit}, and it is unclear whether they are the same: ${sameness.problem}.`
  return { ok: false, reason, isUnclear: true }
}
