import type { LeaseId } from '@kvorum/model'
import type { AuthOptions, Lock, LockOptions, RawRequest, RawResponse } from '@kvorum/client'
import type { Init, pb, RpcName } from '@kvorum/protocol'

export interface ConnectOptions {
  readonly endpoints: readonly string[]
  readonly dialTimeoutMs: number
  /** Of one request; streams have none. */
  readonly requestTimeoutMs: number
  /** Of one attempt at a read or a login. Default: short, so that another server can be tried. */
  readonly attemptTimeoutMs?: number
  /** Null: nobody in particular asks. */
  readonly auth: AuthOptions | null
  /** Null: TLS only where an endpoint says https. */
  readonly tls: TlsFiles | null
  /** How often a quiet connection is tried, and after how long without an answer it counts as lost. */
  readonly keepAliveMs: number
  readonly keepAliveTimeoutMs: number
  /** Of one message; 0: no bound of ours. */
  readonly requestBytesMax: number
  readonly responseBytesMax: number
  /** Whether to say on standard error what is tried again. */
  readonly debug: boolean
  /** Nobody reads why it fails: no time is to be spent on finding out. */
  readonly isHasty?: true
}

/** Names of files, '' where there is none. */
export interface TlsFiles {
  readonly caFile: string
  readonly certFile: string
  readonly keyFile: string
  /** The name to expect in a server's certificate; '': that of its endpoint. */
  readonly serverName: string
  readonly insecureSkipVerify: boolean
}

export type HeldLock = Pick<Lock, 'key' | 'revision' | 'signal' | 'release'>

/** A watch that is under way, for who wants more of it than its responses. */
export interface WatchControl {
  /** Has the server say up to which revision it has told everything; null while there is none. */
  askProgress: (() => void) | null
}

/**
 * The requests that the commands make, in the messages of the API. What fails rejects with an Error whose
 * message is for people.
 */
export interface Connection {
  /** `timeoutMs`: instead of `requestTimeoutMs`. */
  call<Name extends RpcName>(
    name: Name,
    request: RawRequest<Name>,
    timeoutMs?: number,
  ): Promise<RawResponse<Name>>
  /** A range in pieces, for results that are too large for one answer. */
  rangeStream(request: Init<pb.RangeRequest>): AsyncIterable<pb.RangeResponse>
  /** Responses with events, with progress, or with the cancellation that ends it; survives a lost server. */
  watch(request: Init<pb.WatchCreateRequest>, control?: WatchControl): AsyncIterable<pb.WatchResponse>
  /**
   * Renews at once, and again each time a third of the TTL has passed, until the caller stops reading; survives a lost server.
   * `firstMs`: for how long the first renewal is retried. Default: not at all.
   */
  keepAlive(lease: LeaseId, firstMs?: number): AsyncIterable<pb.LeaseKeepAliveResponse>
  /** Waits for its turn; an election is a lock with a value. */
  lock(name: Uint8Array, options: Required<LockOptions>): Promise<HeldLock>
  /** A backup of everything the server knows, in pieces. */
  snapshot(): AsyncIterable<pb.SnapshotResponse>
  /** A file for a backup of many, or the rest of one. */
  fetchPast(request: Init<pb.FetchRequest>): AsyncGenerator<pb.FetchResponse, void, undefined>
  close(): Promise<void>
}
