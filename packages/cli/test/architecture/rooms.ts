/**
 * Which room stands on which. A room imports rooms of lower levels only; rooms of one level do not know each
 * other, so that each can be understood, tested and replaced alone.
 */
export const LEVELS: Readonly<Record<string, number>> = {
  model: 0,
  raft: 1,
  machine: 1,
  placement: 1,
  storage: 2,
  peer: 2,
  node: 2,
  protocol: 2,
  grpc: 2,
  backup: 3,
  server: 4,
  client: 4,
  console: 4,
  embed: 5,
  sim: 5,
  cli: 5,
  testing: 6,
  examples: 7,
  release: 7,
  bench: 7,
}

/** Rooms whose behaviour is a function of their inputs: the simulator replays them from a seed. */
const DETERMINISTIC: readonly string[] = ['model', 'raft', 'machine', 'placement', 'node']

/** Where the node room waits for the outside world; nothing else in it may. */
const DRIVER = 'driver/'

/** Rooms that use the package `kvorum` as everybody does, by its name: the rooms behind that are their dependencies. */
export const USERS: readonly string[] = ['examples']

/** The one file of a room that others see. */
export const DOOR = 'index.ts'

/** `path` is relative to the room's src, with forward slashes. */
export const isDeterministic = (room: string, path: string): boolean =>
  DETERMINISTIC.includes(room) && !(room === 'node' && path.startsWith(DRIVER))

/** Whether this file, itself pure, may import that one of the same room. */
export const mayImportFile = (room: string, from: string, to: string): boolean =>
  from === DOOR || !isDeterministic(room, from) || isDeterministic(room, to)

/** Stands in a row of FOLDERS for the files that lie in src itself. */
export const TOP = '.'

/**
 * The folders of a room's src from bottom to top. Code uses what lies in its own folder or further down, so that each
 * folder can be read knowing only those before it. Types may be named in any direction, and the door may name
 * everything. A room without a row has no such order.
 */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  machine: ['lines', 'rows', 'state', 'reads', 'leases', 'transactions', 'apply', 'replica', TOP],
  sim: [
    'determinism',
    'network',
    'check',
    'invariants',
    'model',
    'node',
    'plan',
    'truths',
    'cluster',
    'workloads',
    'demands',
    'operators',
    'shrink',
    'mutants',
    'regressSeeds',
    TOP,
  ],
  node: [
    'state',
    'calls',
    'consensus',
    'store',
    'watch',
    'transactions',
    'leases',
    'revisions',
    'reads',
    'shards',
    'requests',
    'members',
    'upkeep',
    'replicas',
    'apply',
    TOP,
    'driver',
  ],
}

/** The folder that has the file's place in FOLDERS; folders in it belong to it. */
export const folderOf = (path: string): string =>
  path.includes('/') ? path.slice(0, path.indexOf('/')) : TOP

export const SOURCE_LINES_MAX = 600
