import { MalformedError, type ClusterId, type NodeId, type ReplicaId } from '@kvorum/model'
import { REFUSAL_SENTENCES, votersOf, type Bootstrap } from '@kvorum/node'
import { decodeMetaRow, FIRST_MAP, formerMember, META_ROW, seatOf, type MetaRow } from '@kvorum/placement'
import type { StateEngine } from '@kvorum/storage'
import { foundersDirectory, type DirectoryIdentity } from '../founding/founders.js'
import { recordedFounding, recordFounding } from '../founding/record.js'
import { isShutOut, ruleInUse } from '../founding/ruleInUse.js'
import { replacedStores } from '../replacement/unusableStore.js'
import { foundersSetup, StartError, type NodeSetup } from '../wiring.js'
import { bootstrapOf } from './bootstrap.js'
import { newcomer, placeAmongRunning } from './newcomer.js'
import { claimsAnother, tellWhatCounts, type KnownMember } from './ownership.js'

/**
 * Which member of which cluster this start is, and what it begins with:
 *
 *     founder       named by --initial-cluster; ids are computed from it, the groups begin as it says
 *     newcomer      --initial-cluster-state existing and an empty directory: it asks the members who it is;
 *                   with --auto-join as well where it is no founder, or was one
 *     here before   the directory knows, and no flag says it better
 */
export interface Place {
  readonly cluster: ClusterId
  readonly self: NodeId
  readonly bootstrap: Bootstrap
}

const INTERRUPTED =
  'The first start of this member was interrupted and left an empty log, which has now been removed. Start it again.'

/** `store` is the folder in which the log is. */
export async function findPlace(
  setup: NodeSetup,
  engine: StateEngine,
  directory: DirectoryIdentity | null,
  store: string,
): Promise<Place> {
  const { self, config } = setup
  if (directory !== null) return ownPlace(setup, engine, directory, store)
  // Without discovery this member knows of no others, and would found a cluster alone.
  if (setup.discover !== undefined) throw new StartError(INTERRUPTED)
  if (config.initialClusterState === 'existing') return newcomer(setup, null)
  if (config.autoJoin) {
    const isFounder =
      config.initialCluster.some(({ name }) => name === config.name) &&
      replacedStores(config.dataDir).length === 0
    const place = isFounder ? await placeAmongRunning(setup) : await newcomer(setup, null)
    if (place !== null) return place
    // A running cluster may need longer than that to let it in. As a founder it would stay outside for good.
    if (await isShutOut(config, setup.peerTls)) return newcomer(setup, null)
  }
  // Looked at before, unless there was a log that turned out to hold nothing.
  if (!setup.members.some(({ id }) => id === self))
    throw new StartError(
      '--initial-cluster must contain this member with its --initial-advertise-peer-urls.',
      true,
    )
  await recordFounding(store, config)
  const isOlder = setup.level !== null && (await ruleInUse(config, setup.peerTls)) === 'lengths'
  const begun = isOlder ? foundersSetup(setup, 'lengths') : setup
  return { cluster: begun.cluster, self: begun.self, bootstrap: bootstrapOf(begun) }
}

async function ownPlace(
  setup: NodeSetup,
  engine: StateEngine,
  directory: DirectoryIdentity,
  store: string,
): Promise<Place> {
  const { config } = setup
  const found = await metaRowIn(engine)
  const meta = found === 'damaged' ? null : found
  const recorded = await recordedFounding(store)
  const founders = foundersDirectory(directory, recorded, config)
  const self = directory.nodeId as NodeId
  const members = knownMembers(meta, founders?.founded.members ?? [])
  const problem = claimsAnother(config, members, self)
  if (problem !== null) throw new StartError(problem)
  await tellWhatCounts(setup, members, self, founders?.settings ?? null)
  if (founders !== null) {
    const { founded, settings } = founders
    if (recorded === null) await recordFounding(store, settings)
    tellOfReplicas(setup, meta?.placement.replicas ?? founded.replicas)
    const bootstrap = foundersBootstrap({ ...setup, ...founded, self }, meta)
    return {
      cluster: founded.cluster,
      self,
      // What begins here and is not in the store may have moved away since.
      bootstrap: found === 'damaged' ? { ...bootstrap, mapChanged: true } : bootstrap,
    }
  }
  if (meta !== null) return hereBefore(meta, directory)
  // It joined, and ended before it got the state.
  const discovered = config.discovery?.kind === 'dns' ? await setup.discover?.() : undefined
  const joining = { ...setup, config: discovered ?? config }
  if (config.initialClusterState === 'existing') return newcomer(joining, directory)
  return newcomer(joining, directory).catch((error: unknown) => {
    throw error instanceof StartError ? new StartError(nothingTells(directory)) : error
  })
}

const nothingTells = ({ nodeId, clusterId }: DirectoryIdentity): string =>
  `The data directory belongs to member ${hex(nodeId)} of cluster ${hex(clusterId)}, but has no member ` +
  'list yet. Use the --initial-... flags of its first start, or check --data-dir. If it could never join because of a wrong peer URL, ' +
  `run \`kvorum member remove ${hex(nodeId)}\`, and start again with a new directory.`

/** The state has a member's name once it has started; until then it goes by that of --initial-cluster. */
function knownMembers(meta: MetaRow | null, founders: readonly KnownMember[]): readonly KnownMember[] {
  if (meta === null) return founders
  const named = new Map(founders.map(({ id, name }) => [id, name]))
  return meta.nodes.map(node => ({ ...node, name: node.name || (named.get(node.id) ?? '') }))
}

const hex = (id: bigint): string => id.toString(16)

/** The flag is for a cluster that begins; one that is there has its number in the meta group's state. */
function tellOfReplicas({ config, logger }: NodeSetup, replicas: number): void {
  if (config.replicas === 0 || config.replicas === replicas) return
  logger.warn(
    { replicas, flag: config.replicas },
    '--replicas has no effect: an existing cluster keeps its number (0: a replica on every member)',
  )
}

function hereBefore(meta: MetaRow, directory: DirectoryIdentity): Place {
  const self = directory.nodeId as NodeId
  const seat = seatOf(meta, self) ?? formerSeat(meta, self)
  const isPlaced = meta.placement.shards.length > 0
  const seated = meta.membership.seats.filter(({ founder }) => founder)
  const founders = isPlaced
    ? seated.map(({ replica, node }) => ({ id: replica, node }))
    : (meta.shards.shards[0]?.replicas ?? [])
  return {
    cluster: directory.clusterId as ClusterId,
    self,
    bootstrap: {
      nodes: meta.nodes,
      metaConfig: votersOf(seat.founder ? founders : []),
      shards: meta.shards.shards,
      mapChanged: isChanged(meta),
      placed: isPlaced,
      joined: seat.founder ? null : seat.replica,
    },
  }
}

const NOT_LISTED =
  'The member list in this data directory does not include this member. Replace it: `kvorum member replace`.'

/** One who was removed starts all the same: the groups may need it to let it go, and the others tell it when not. */
function formerSeat(meta: MetaRow, self: NodeId): { replica: ReplicaId; founder: boolean } {
  const former = formerMember(meta, self)
  if (former === undefined) throw new StartError(NOT_LISTED)
  if (former.replica === 0) throw new StartError(REFUSAL_SENTENCES.removedMember)
  return { replica: former.replica, founder: false }
}

/**
 * What this node has applied of the meta group's log; null: nothing. Of a row that is damaged the members' log says more
 * soon; what the store has of shards it has all the same.
 */
async function metaRowIn(engine: StateEngine): Promise<MetaRow | 'damaged' | null> {
  const { values } = await engine.fetch({ gets: [META_ROW], scans: [] })
  const row = values[0] ?? null
  try {
    return row === null ? null : decodeMetaRow(row)
  } catch (error) {
    if (error instanceof MalformedError) return 'damaged'
    throw error
  }
}

/** The groups begin as --initial-cluster says; of the members this node may know more by now. */
function foundersBootstrap(setup: NodeSetup, meta: MetaRow | null): Bootstrap {
  const bootstrap = bootstrapOf(setup)
  if (meta === null) return bootstrap
  return {
    ...bootstrap,
    nodes: meta.nodes,
    shards: meta.shards.shards,
    mapChanged: isChanged(meta),
    placed: meta.placement.shards.length > 0,
  }
}

/** Whether there are shards by now that did not begin with the cluster. */
const isChanged = ({ shards }: MetaRow): boolean => shards.version > FIRST_MAP
