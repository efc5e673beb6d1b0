import type { NodeId } from '@kvorum/model'
import type { ServerConfig } from '../config/config.js'
import { SYSTEM_NAMES } from '../founding/names.js'
import type { FoundingSettings } from '../founding/record.js'
import { compareUrls } from '../founding/sameAddress.js'
import type { NodeSetup } from '../wiring.js'

/** A member as the data directory knows it. The name is '' until it has started. */
export interface KnownMember {
  readonly id: NodeId
  readonly name: string
  readonly peerUrls: readonly string[]
}

type Claim = Pick<ServerConfig, 'name' | 'advertisePeerUrls' | 'initialCluster'>

const share = (ones: readonly string[], others: readonly string[]): boolean =>
  ones.some(one => others.includes(one))

const isOwn = (listed: ServerConfig['initialCluster'][number], own: KnownMember): boolean =>
  listed.name === own.name && share(listed.peerUrls, own.peerUrls)

const told = ({ name, peerUrls }: KnownMember): string =>
  `${name === '' ? 'a member' : name} (${peerUrls.join(', ')})`

/**
 * Why the directory of `self` is not to be served with these settings; null: it is. The settings of a first start need
 * not fit any more, but where they are those of another member, or of a cluster that this directory has never heard of,
 * the wrong directory was named.
 */
export function claimsAnother(
  { name, advertisePeerUrls, initialCluster }: Claim,
  members: readonly KnownMember[],
  self: NodeId,
): string | null {
  const own = members.find(({ id }) => id === self)
  if (own === undefined || share(own.peerUrls, advertisePeerUrls)) return null
  const isNamed = (member: KnownMember): boolean => member.name === name
  const isThere = (member: KnownMember): boolean => share(member.peerUrls, advertisePeerUrls)
  const others = members.filter(({ id }) => id !== self)
  // Machines that get new addresses may get each other's: then the name says who it is, where no other one has it.
  const other = others.find(member =>
    isNamed(own) ? isNamed(member) && isThere(member) : isNamed(member) || isThere(member),
  )
  if (other !== undefined)
    return (
      `The data directory belongs to member ${told(own)}, but --name and --initial-advertise-peer-urls are those of ` +
      `${told(other)}: check --data-dir.`
    )
  const isListed = initialCluster.some(listed => isOwn(listed, own))
  if (!isNamed(own) && isListed)
    return (
      `The data directory belongs to member ${told(own)}, which --initial-cluster lists beside this one, "${name}": ` +
      'check --data-dir.'
    )
  const isKnown = (listed: ServerConfig['initialCluster'][number]): boolean =>
    members.some(member => member.name === listed.name || share(member.peerUrls, listed.peerUrls))
  return initialCluster.length === 1 || initialCluster.some(isKnown)
    ? null
    : `The data directory belongs to member ${told(own)} of another cluster: --initial-cluster names none of its ` +
        'members. Check --data-dir.'
}

/** A restart does not wait long for DNS, since only a warning depends on it. */
const LOOK_UP_MS = 500

/** Tells what counts where the settings of a first start say something else by now. `settings`: of a founder, those of it. */
export async function tellWhatCounts(
  { config, logger, names = SYSTEM_NAMES }: NodeSetup,
  members: readonly KnownMember[],
  self: NodeId,
  settings: FoundingSettings | null,
): Promise<void> {
  const own = members.find(({ id }) => id === self)
  // The first start accepts another name for the same address, and the cluster keeps that name.
  const hasMoved =
    own !== undefined &&
    !share(own.peerUrls, config.advertisePeerUrls) &&
    (await compareUrls(own.peerUrls, config.advertisePeerUrls, { ...names, withinMs: LOOK_UP_MS })).kind !==
      'same'
  if (hasMoved)
    logger.warn(
      { peerUrls: own.peerUrls, flag: config.advertisePeerUrls },
      'the cluster uses peer URLs for this member that differ from --initial-advertise-peer-urls: ' +
        `change them with "kvorum member update ${self.toString(16)} --peer-urls=..."`,
    )
  if (settings === null || config.discovery !== null || isAsFounded(config, settings)) return
  logger.warn(
    {
      token: settings.initialClusterToken,
      members: members.map(({ name, peerUrls }) => `${name}=${peerUrls.join()}`),
      splitKeys: settings.initialSplitKeys,
    },
    'the --initial-... flags differ from those of the first start and are ignored: the data directory takes precedence',
  )
}

const isAsFounded = (config: ServerConfig, settings: FoundingSettings): boolean =>
  JSON.stringify(partsOf(config)) === JSON.stringify(partsOf(settings))

const partsOf = ({ initialCluster, initialClusterToken, initialSplitKeys }: FoundingSettings): unknown => [
  initialCluster.map(({ name, peerUrls }) => [name, peerUrls]),
  initialClusterToken,
  initialSplitKeys,
]
