import { isRecord, notAnObject } from './arguments.js'
import type { LeaseOptions } from './keyspace.js'
import { invalid } from './error.js'
import { shown } from './numbers.js'
import type { ChangeStreamOptions } from './recipes/changeStream.js'
import type { LockOptions } from './recipes/lock.js'
import type { QueueOptions } from './recipes/queue.js'
import type { CheckOptions, RegisterOptions } from './recipes/service.js'
import type { ViewOptions } from './recipes/view.js'
import type { DeleteOptions, PutOptions, RangeOptions } from './operations.js'
import type { RetryPolicy } from './backoff.js'
import type { AuthOptions, CallOptions, ConnectOptions, TlsOptions } from './options.js'
import type { PagesOptions } from './pages.js'
import type { DiscoveryOptions } from './servers/discovery.js'
import type { WeightedStrategy } from './servers/strategy.js'
import type { Comparison, Txn } from './txn.js'
import type { WatchOptions } from './watch.js'

/**
 * The names that each record of options may have. A misspelt one is refused: what it was to say would be lost, and
 * `delete` would go beyond its `limit`.
 */
type NamesOf<Options> = Options extends unknown ? Readonly<Record<keyof Options, true>> : never

const call: NamesOf<CallOptions> = { signal: true, timeoutMs: true, retry: true }
const range: NamesOf<RangeOptions> = {
  revision: true,
  serializable: true,
  maxAgeMs: true,
  limit: true,
  order: true,
  sortBy: true,
  keysOnly: true,
  countOnly: true,
  minModRevision: true,
  maxModRevision: true,
  minCreateRevision: true,
  maxCreateRevision: true,
}
const put: NamesOf<PutOptions> = { lease: true, prevKv: true, keepValue: true, keepLease: true }
const remove: NamesOf<DeleteOptions> = { prevKv: true }
const pages: NamesOf<PagesOptions> = {
  revision: true,
  serializable: true,
  maxAgeMs: true,
  pageSize: true,
  keysOnly: true,
}
const watch: NamesOf<WatchOptions> = {
  from: true,
  prevKv: true,
  only: true,
  progress: true,
  signal: true,
  queueMax: true,
}
const lease: NamesOf<LeaseOptions> = { ...call, id: true }
const lock: NamesOf<LockOptions> = { ttl: true, value: true, signal: true }
const queue: NamesOf<QueueOptions> = { ttl: true }
const changeStream: NamesOf<ChangeStreamOptions> = { begin: true, only: true, ttl: true, signal: true }
const register: NamesOf<RegisterOptions> = { id: true, ttl: true, check: true, signal: true }
const check: NamesOf<CheckOptions & { kind: 'http' }> = {
  kind: true,
  interval: true,
  timeout: true,
  failures: true,
  path: true,
  status: true,
}
const view: NamesOf<ViewOptions> = { signal: true }
const connect: NamesOf<ConnectOptions> = {
  endpoints: true,
  discovery: true,
  strategy: true,
  toLeader: true,
  exactlyOnce: true,
  auth: true,
  tls: true,
  logger: true,
  tracer: true,
  signal: true,
  timeoutMs: true,
  attemptTimeoutMs: true,
  connectTimeoutMs: true,
  retry: true,
  inFlightMax: true,
  pipelining: true,
  clock: true,
  channelOptions: true,
}
const discovery: NamesOf<DiscoveryOptions> = {
  srv: true,
  srvName: true,
  members: true,
  refreshMs: true,
  resolveSrv: true,
}
const strategy: NamesOf<WeightedStrategy> = { weights: true }
const tls: NamesOf<TlsOptions> = {
  ca: true,
  cert: true,
  key: true,
  serverName: true,
  insecureSkipVerify: true,
}
const auth: NamesOf<AuthOptions> = { username: true, password: true }
const retry: NamesOf<RetryPolicy> = { attemptsMax: true, initialMs: true, maxMs: true }
const txn: NamesOf<Txn> = { compares: true, success: true, failure: true }
const comparison: NamesOf<Comparison> = { keys: true, relation: true, target: true, operand: true }

const NAMES = {
  put: { ...put, ...call },
  delete: { ...remove, ...call },
  range: { ...range, ...call },
  entries: { ...pages, ...call },
  watch,
  lease,
  lock,
  queue,
  changeStream,
  register,
  check: { ...check, deregisterAfter: true },
  view,
  compact: { ...call, physical: true },
  leaseTimes: { ...call, keys: true },
  members: { ...call, serializable: true },
  addMember: { ...call, learner: true },
  hashKv: { ...call, revision: true },
  snapshot: { signal: true },
  wait: { signal: true },
  signalOnly: { signal: true },
  call,
  connect,
  discovery,
  strategy,
  tls,
  auth: { ...auth, token: true },
  retry,
  txn,
  comparison,
} as const satisfies Readonly<Record<string, Readonly<Record<string, true>>>>

/** One record of options serves calls of several kinds; to those that have no use for these they say nothing. */
const SHARED: ReadonlySet<string> = new Set(['serializable', 'maxAgeMs', 'prevKv'])

/** Programs may pass the options of their calls to these streams too. Only the signal has an effect. */
const STREAMS: ReadonlySet<string> = new Set(['watch', 'snapshot'])

/** Throws where `given` is no record, has a name that there is not, or a signal that is none. */
export function checkNames(kind: keyof typeof NAMES, given: object): void {
  const names: Readonly<Record<string, true>> = NAMES[kind]
  if (!isRecord(given)) throw notAnObject(titleOf(kind), given)
  const isOfCall = Object.hasOwn(names, 'timeoutMs')
  for (const [name, value] of Object.entries(given)) {
    // For calls and watches, null means no signal.
    if (name === 'signal' && (value !== null || !(isOfCall || kind === 'watch'))) checkSignal(value)
    if (Object.hasOwn(names, name) || value === undefined || (isOfCall && SHARED.has(name))) continue
    if (STREAMS.has(kind) && (Object.hasOwn(call, name) || SHARED.has(name))) continue
    const known = Object.keys(names).join(', ')
    throw invalid(`${titleOf(kind)} cannot have "${name}"; valid names are ${known}`)
  }
}

/** By its shape, since it may come from another realm. */
function checkSignal(given: unknown): void {
  if (given === undefined || typeof (given as AbortSignal | null)?.addEventListener === 'function') return
  throw invalid(`signal must be an AbortSignal, such as controller.signal, not ${shown(given)}`)
}

const titleOf = (kind: keyof typeof NAMES): string => TITLES[kind] ?? `the options of ${kind}`

const TITLES: Partial<Record<keyof typeof NAMES, string>> = {
  call: 'the options of a call',
  wait: 'the options of a wait',
  signalOnly: 'the options of this call',
  txn: 'a transaction',
  comparison: 'a comparison',
}
