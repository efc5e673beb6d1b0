import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { performance } from 'node:perf_hooks'
import { crc32 } from 'node:zlib'
import {
  assert,
  ETCD_API_VERSION,
  FIRST_LEVEL,
  incarnation,
  LEVEL,
  LIMITS,
  type BootIdentity,
  type KvNode,
  type Level,
} from '@kvorum/model'
import {
  DEFAULT_BALANCE,
  NodeRuntime,
  REFUSAL_SENTENCES,
  type NodeInitial,
  type RecoveredGroup,
  type TransportPort,
} from '@kvorum/node'
import { PeerTransport, silenceAfter, type TransportEvents } from '@kvorum/peer'
import {
  FileDisk,
  type DiskCipher,
  type StateEngine,
  createStore,
  glanceAtLog,
  levelIn,
  type LevelOptions,
  type LogStore,
  type OpenedLog,
  type Recovered,
  syncDirectory,
  markDamaged,
} from '@kvorum/storage'
import { openDataKeys, type DataKeys } from '../encryption/dataKeys.js'
import { ENCRYPTED_LEVEL, encryptLog, encryptRest } from '../encryption/encryptLog.js'
import { finishEncrypting, StoreEncryption, type Preparations } from '../encryption/storeEncryption.js'
import { DeadMembers } from '../replacement/deadMembers.js'
import { isRestoring } from '../snapshot/restore.js'
import { StartError, type NodeSetup } from '../wiring.js'
import { addressOf, saidAddresses } from './address.js'
import { ClientRoom } from './clientRoom.js'
import { DiskRoom } from './diskRoom.js'
import { fileProblemOf } from './fileProblems.js'
import { moveLog, placeLog } from './logFolder.js'
import { logPort } from './logPort.js'
import { tendStrays } from './logStrays.js'
import { isInDoubt, mended } from './mendedLog.js'
import { MetaChecksum } from './metaChecksum.js'
import { additionOf } from './newMember.js'
import { lacksLastStart, OLDER_LOG, type RecoveredLog } from './olderLog.js'
import { findPlace, type Place } from './place.js'
import { roomNeedsOf, roomOf, type FileSystem } from './roomNeeds.js'
import { scrub } from './scrubbing.js'
import { appendWithReserve, openLogWithReserve, writeWithReserve } from './startRoom.js'
import { openState, refuseIfInUse, statePlaces, tidyWhenWhole, type StatePlaces } from './stateStore.js'
import { hasLostEnd, LOST_END } from './storedPositions.js'
import { storePort } from './storePort.js'
import { Questions } from './questions.js'
import { StoreReserve } from './storeReserve.js'

/**
 * Puts a node together from its rooms:
 *
 *     data directory --> state store (its lock keeps other processes out) --> log, recovered
 *                    --> a boot record, durable --> runtime --> peer transport
 */
export async function createClusterNode(setup: NodeSetup): Promise<KvNode> {
  try {
    return await createInDirectory(setup)
  } catch (error) {
    const problem = fileProblemOf(error, setup.config.dataDir)
    throw problem === null ? error : new StartError(problem)
  }
}

async function createInDirectory(setup: NodeSetup): Promise<KvNode> {
  const { dataDir } = setup.config
  if (await isRestoring(dataDir)) {
    throw new StartError(
      `A restore into ${dataDir} was interrupted. Empty the directory and run kvorum snapshot restore again.`,
    )
  }
  const directory = join(dataDir, 'store-0')
  const places = statePlaces(directory)
  await finishEncrypting(places)
  await placeLog(directory, setup.config.walDir)
  await makeDirectories(dataDir, directory, [places.state, places.log])
  const keys = await openDataKeys(directory, setup.config, setup.logger)
  const held: Held = []
  try {
    return await createWith(setup, places, directory, keys, held)
  } catch (error) {
    keys?.close()
    await Promise.allSettled(held.map(each => each.close()))
    throw error
  }
}

/** What a start has opened. If it fails these are closed, so that the same process can try again. */
type Held = { close(): Promise<void> }[]

async function createWith(
  setup: NodeSetup,
  places: StatePlaces,
  directory: string,
  keys: DataKeys | null,
  held: Held,
): Promise<KvNode> {
  const { dataDir } = setup.config
  const cipher = keys?.cipher ?? null
  const known = { knows: setup.config.level, cipher }
  // The state store changes files when it is opened: what a later release has marked is left as it is.
  const glancedDisk = new FileDisk(places.log)
  const glance = await glanceAtLog(glancedDisk, known)
  await glancedDisk.close()
  if (glance.later !== null) throw new StartError(`${glance.later}${lowered(setup.config.level)}`)
  await refuseOtherKeys(glance.recovered, places)
  const { writeBufferBytes } = roomNeedsOf((await roomOf(dataDir)).bytes)
  const options: Partial<LevelOptions> = {
    writeBufferBytes,
    readsAhead: true,
    swept: sweep => setup.logger.debug({ ...sweep }, 'removed deleted rows that slowed down reads'),
  }
  const prepare: Preparations = {
    isFirst: keys?.isFirst === true,
    saveKeys: () => writeWithReserve(places.reserves, async () => keys?.save()),
    encryptLog: () => encryptLog(places.log, known),
  }
  const encryption =
    cipher === null ? null : new StoreEncryption(places, cipher, options, setup.logger, prepare)
  const lastStart = glance.recovered?.kind === 'recovered' ? glance.recovered.boot?.boot : undefined
  const engine = await openState(places, options, setup.logger, Date.now(), encryption, lastStart)
  held.push(engine)
  if (await moveLog(directory, setup.config.walDir))
    setup.logger.info({ directory: setup.config.walDir }, 'the log was moved to --wal-dir')
  await tendStrays(places.log, setup.logger)
  const logDisk = new FileDisk(places.log)
  held.push(logDisk)
  const first = { disk: logDisk, opened: await openLogWithReserve(places.reserves, logDisk, known, glance) }
  const { disk, opened } = await mended(first, known, {
    directory: places.log,
    engine,
    logger: setup.logger,
  })
  if (disk !== logDisk) held.push(disk)
  if (opened.kind === 'refused') throw new StartError(opened.reason)
  if (opened.kind === 'recovered') refuseOlderLog(setup, opened.recovered, engine)
  const found = opened.kind === 'fresh' ? null : opened.store.log.identity
  const place = await findPlace(setup, engine, found, directory)
  if (cipher !== null && opened.kind === 'recovered' && opened.recovered.hasPlainEntries)
    await encryptRest(opened.store, setup.logger)
  const log = await openOwnLog(setup, { engine, disk, opened, place, directory: places.log, cipher })
  if (place.bootstrap.nodes.length === 1 && (await hasLostEnd(need => engine.fetch(need), log.groups)))
    setup.logger.error({ directory: places.log }, LOST_END)
  const level = Math.max(
    place.bootstrap.level ?? FIRST_LEVEL,
    cipher === null ? FIRST_LEVEL : ENCRYPTED_LEVEL,
  )
  const identity = await bootLog(log.store, log.boot, level)
  const storeInDoubt = log.boot !== null && isInDoubt(engine, log.boot)
  const metaChecksum = await MetaChecksum.read(need => engine.fetch(need), identity.boot)
  await engine.batch([metaChecksum.row], { sync: false })
  // Where it looks for missing rows, it may end before it has found them: then the next start has to look, too.
  if (!storeInDoubt) await engine.begin(identity.boot)
  const initial: NodeInitial = {
    now: performance.now(),
    identity,
    admitted: log.admitted,
    level: levelIn(log.store.log),
    peers: log.peers,
    groups: log.groups,
    groupsInDoubt: log.groupsInDoubt,
    storeInDoubt,
    bootstrap: place.bootstrap,
  }
  const reserve = new StoreReserve(directory, writeBufferBytes)
  return startRuntime(setup, place, initial, log.store, { engine, places, reserve, keys, metaChecksum })
}

/** With data keys missing, the state store would look damaged and be set aside, and the keys would be saved as they are. */
async function refuseOtherKeys(log: Recovered | null, { state }: StatePlaces): Promise<void> {
  if (log?.kind !== 'refused' || !log.findings.some(({ found }) => found === 'otherKeys')) return
  // A running member may have added a key since they were read.
  await refuseIfInUse(state)
  throw new StartError(log.reason)
}

/** With --auto-replace the start goes on: the other members refuse the directory, and the member then replaces itself. */
function refuseOlderLog({ config, logger }: NodeSetup, log: RecoveredLog, engine: StateEngine): void {
  if (!lacksLastStart(log, engine.found.lastStart)) return
  if (config.autoReplace) return logger.error({}, OLDER_LOG)
  throw new StartError(
    `${OLDER_LOG} Put back the log of the last run, or replace this member (kvorum member replace). ` +
      'If it is the only member, save what is left with kvorum recover.',
  )
}

/** Their names have to be as durable as what is written into them. */
async function makeDirectories(dataDir: string, store: string, paths: readonly string[]): Promise<void> {
  const made = paths.map(path => mkdirSync(path, { recursive: true, mode: 0o700 }))
  if (made.every(first => first === undefined)) return
  for (const path of [store, dataDir]) await syncDirectory(path)
  // Whoever made the data directory may not let the server read what else is beside it.
  await syncDirectory(dirname(resolve(dataDir))).catch(() => undefined)
}

/** What is refused may be known, and --level says otherwise. */
const lowered = (level: Level): string => (level < LEVEL ? ' --level was given: leave it out.' : '')

interface OpenState {
  readonly engine: StateEngine
  readonly places: StatePlaces
  readonly reserve: StoreReserve
  readonly keys: DataKeys | null
  readonly metaChecksum: MetaChecksum
}

async function startRuntime(
  setup: NodeSetup,
  { cluster, self, bootstrap }: Place,
  initial: NodeInitial,
  log: LogStore,
  { engine, places, reserve, keys, metaChecksum }: OpenState,
): Promise<KvNode> {
  const { config, logger, fatal, again, peerTls, diskTimes, peerTallies, transport } = setup
  const { questions = new Questions() } = setup
  const look = (): Promise<FileSystem> => roomOf(config.dataDir)
  const storeRoom = new DiskRoom(look, logger)
  const clientRoom = new ClientRoom(look, () => storeRoom.isAwaited)
  let endTidying = (): void => undefined
  const scrubbing = new AbortController()
  let deadMembers: DeadMembers | undefined
  let damage: string | null = null
  const damaged = (problem: string): void => {
    if (damage === null) markDamaged(places.state)
    damage ??= `The state store is damaged: ${problem}`
  }
  // An empty directory that found nobody at its start took its founder's id, which may have been replaced long ago.
  // This directory was never that member, so it starts over like any other that the cluster does not know.
  const isUnknownFounder = (): boolean =>
    config.autoReplace && bootstrap.joined === null && log.log.admitted === null
  const end = (reason: string): void =>
    fatal(
      reason === REFUSAL_SENTENCES.removedMember && isUnknownFounder()
        ? REFUSAL_SENTENCES.otherDirectory
        : reason,
    )
  const peers = new Map(
    bootstrap.nodes.filter(({ id }) => id !== self).map(({ id, peerUrls }) => [id, peerUrls.map(addressOf)]),
  )
  const overConnections = async (events: TransportEvents): Promise<TransportPort> =>
    transportPort(
      await PeerTransport.start({
        cluster,
        self,
        listen: config.listenPeer,
        peers,
        tls: peerTls,
        random: Math.random,
        events,
        ...peerTallies,
        timing: { silenceMs: silenceAfter(config.electionTimeoutMs) },
      }),
    )
  try {
    const node = await NodeRuntime.start({
      node: {
        cluster,
        self,
        name: config.name,
        clientUrls: config.advertiseClientUrls,
        peerUrls: config.advertisePeerUrls,
        serverVersion: ETCD_API_VERSION,
        zone: config.zone,
        level: config.level,
        seed: randomBytes(4).readUInt32BE(),
        electionTimeoutMs: config.electionTimeoutMs,
        heartbeatMs: config.heartbeatMs,
        progressNotifyMs: config.watchProgressMs,
        limits: {
          ...LIMITS,
          snapshotEntries: config.snapshotCount,
          catchUpEntries: config.catchUpEntries,
          leasesMax: config.maxLeases,
        },
        maintenance: config.maintenance,
        balance: {
          ...DEFAULT_BALANCE,
          deadAfterMs: config.deadNodeAfterMs,
          splitBytes: config.shardSplitBytes,
          mergeBytes: config.shardMergeBytes,
        },
        slowApplyMs: config.slowApplyMs,
        checksum: (bytes, seed) => crc32(bytes, seed),
      },
      initial,
      log: diskTimes.log(logPort(log, clientRoom)),
      store: diskTimes.store(
        storePort(engine, storeRoom, {
          reserve,
          metaChecksum,
          unproven: initial.storeInDoubt === true ? initial.identity.boot : null,
          damaged,
          closing: () => {
            endTidying()
            deadMembers?.close()
            scrubbing.abort()
            keys?.close()
          },
        }),
      ),
      clock: { monotonic: () => performance.now(), wall: () => Date.now() },
      logger,
      fatal: reason => (damage === null ? end(reason) : again(damage)),
      addition: peerUrls => (config.autoJoin ? additionOf(peerUrls, config.strictReconfigCheck) : null),
      removal: peerUrls => deadMembers?.removalFor(peerUrls) ?? null,
      transport: async events => {
        const shared = questions.events(events)
        return questions.port(
          (await transport?.(shared, [...peers.keys()])) ?? (await overConnections(shared)),
        )
      },
    })
    endTidying = tidyWhenWhole(places, node, logger)
    if (config.autoReplace) deadMembers = new DeadMembers(node, config.deadNodeAfterMs)
    void scrub(places.state, logger, scrubbing.signal).then(problem => {
      if (problem === null) return
      damaged(problem)
      again(`The state store is damaged: ${problem}`)
    })
    return node
  } catch (error) {
    await log.close()
    await engine.close()
    const { code, address, port } = error as NodeJS.ErrnoException & { address?: string; port?: number }
    if (code === 'EADDRINUSE') throw new StartError(`The peer address ${address}:${port} is already in use.`)
    if (code === 'EADDRNOTAVAIL' || code === 'EACCES') {
      throw new StartError(`The peer address ${address}:${port} cannot be used (${code}).`)
    }
    throw error
  }
}

const transportPort = (transport: PeerTransport): TransportPort => ({
  send: (to, parcels) => transport.send(to, parcels),
  queuedBytes: to => transport.queuedBytes(to),
  setPeers: (peers, removed) =>
    transport.setPeers(
      new Map(peers.map(({ node, urls }) => [node, urls.map(addressOf)])),
      new Set(removed),
      new Map(peers.map(({ node, urls, alsoAt }) => [node, saidAddresses(alsoAt, urls.map(addressOf))])),
    ),
  close: () => transport.close(),
})

interface OwnLog {
  readonly store: LogStore
  readonly boot: BootIdentity | null
  readonly admitted: boolean
  readonly peers: NodeInitial['peers']
  readonly groups: readonly RecoveredGroup[]
  readonly groupsInDoubt: boolean
}

interface OwnLogParts {
  readonly engine: StateEngine
  readonly disk: FileDisk
  readonly opened: Exclude<OpenedLog, { kind: 'refused' }>
  readonly place: Place
  readonly directory: string
  readonly cipher: DiskCipher | null
}

async function openOwnLog({ logger }: NodeSetup, parts: OwnLogParts): Promise<OwnLog> {
  const { engine, disk, opened, directory, cipher } = parts
  const { cluster, self } = parts.place
  if (opened.kind === 'fresh') {
    if (!(await isEmpty(engine))) {
      throw new StartError(
        `${directory} has no log, but the state store next to it has data: put the log back, or replace this member (kvorum member replace).`,
      )
    }
    const identity = {
      clusterId: cluster,
      nodeId: self,
      incarnation: incarnation(randomBytes(8).readBigUInt64BE()),
    }
    return {
      store: await createStore(disk, identity, { cipher }),
      boot: null,
      admitted: false,
      peers: [],
      groups: [],
      groupsInDoubt: false,
    }
  }
  const { recovered, store } = opened
  const { clusterId, nodeId } = store.log.identity
  assert(clusterId === cluster && nodeId === self, () => 'a directory is served as that of another member')
  for (const finding of recovered.findings) {
    if (finding.decision === 'use') continue
    const level = finding.decision === 'remove' || finding.decision === 'cut' ? 'info' : 'warn'
    logger[level]({ ...finding }, 'the log was not closed cleanly')
  }
  if (recovered.peersInDoubt) {
    logger.warn(
      {},
      'the log has lost its records of the other members, so an old copy of their data directory may not be recognised',
    )
  }
  return {
    store,
    boot: recovered.boot,
    admitted: recovered.admitted,
    peers: recovered.peers,
    groups: recovered.groups,
    groupsInDoubt: recovered.groupsInDoubt,
  }
}

async function isEmpty(engine: StateEngine): Promise<boolean> {
  const everything = { gte: Buffer.of(), lt: Buffer.alloc(16, 0xff), reverse: false, values: false }
  const { pages } = await engine.fetch({ gets: [], scans: [{ ...everything, rowsMax: 1, bytesMax: 1 }] })
  return pages[0]!.rows.length === 0
}

/** Counts this start, durably, before anybody hears of it. */
async function bootLog(log: LogStore, last: BootIdentity | null, level: Level): Promise<BootIdentity> {
  const boot: BootIdentity = {
    incarnation: incarnation(log.log.identity.incarnation),
    boot: (last?.boot ?? 0) + 1,
    nonce: randomBytes(8).readBigUInt64BE(),
  }
  if ((await appendWithReserve(log, { boot, level })) === 'noSpace') {
    throw new StartError('The disk is full: free some space and start again.')
  }
  return boot
}
