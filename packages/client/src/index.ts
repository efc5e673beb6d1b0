/**
 * A client for kvorum and etcd clusters.
 *
 *   const db = await connect({ endpoints: 'http://127.0.0.1:2379' })
 *   client --calls--> freshChannel (staleness checks) --> guide (server selection)
 *     --> transport (retries) --> endpoints (one connection each)
 *     watch, keepAlive --streams--> transport
 */
export { RETRY_DEFAULT, type RetryPolicy } from './backoff.js'
export { bytes, json, text, type Codec } from './codecs.js'
export { connect, KvorumClient } from './client.js'
export { sleep, systemClock, type Clock } from './clock.js'
export { Entry } from './entry.js'
export { KvorumError, type KvorumErrorCode } from './error.js'
export type { Fence } from './fence.js'
export type { Bytes, Keys } from './keys.js'
export { Keyspace, type LeaseOptions, type LeaseTimes } from './keyspace.js'
export { Lease, type LeaseEvents } from './lease.js'
export type { Alarm, AlarmKind, HashKv } from './maintenance.js'
export type { Member, Status } from './members.js'
export type {
  DeleteOptions,
  DeleteResult,
  PutOptions,
  PutResult,
  RangeOptions,
  RangeResult,
  ReadOptions,
} from './operations.js'
export type {
  AnyConnectOptions,
  AuthOptions,
  CallOptions,
  ConnectOptions,
  FindingOptions,
  Logger,
  TlsOptions,
} from './options.js'
export type { PagesOptions } from './pages.js'
export { RawClient, type RawRequest, type RawResponse, type RawStream } from './raw.js'
export type { Barrier } from './recipes/barrier.js'
export type { Leadership } from './recipes/election.js'
export { Lock, type LockOptions } from './recipes/lock.js'
export type { ChangeBatch, ChangeStream, ChangeStreamOptions } from './recipes/changeStream.js'
export type { Job } from './recipes/job.js'
export type { Queue, QueueOptions } from './recipes/queue.js'
export type { Instance } from './recipes/instances.js'
export type { CheckOptions, RegisterOptions, Registration } from './recipes/service.js'
export type { Transaction } from './recipes/transact.js'
export type { ViewOptions } from './recipes/view.js'
export type { DiscoveryOptions } from './servers/discovery.js'
export type { ResolveSrv, SrvRecord } from './servers/srv.js'
export type { Strategy, WeightedStrategy } from './servers/strategy.js'
export type { SnapshotPiece } from './snapshot.js'
export type { Span, SpanContext, SpanOptions, Tracer } from './tracing.js'
export {
  compare,
  op,
  TxnBuilder,
  type Comparison,
  type Operation,
  type OperationResult,
  type Relation,
  type Txn,
  type TxnResult,
} from './txn.js'
export type { Access, AddUserOptions, Permission, Users } from './users.js'
export type { TypedEvent, TypedWatcher } from './typedWatcher.js'
export type { TypedEntry, Values } from './values.js'
export { Watcher, type WatchBatch, type WatchEvent, type WatchOptions } from './watch.js'
