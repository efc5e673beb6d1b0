import type { KvError, Result, SessionTag, StageTimes } from '@kvorum/model'
import type { Init, pb, RpcName } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import type { Adjust } from './forward.js'
import type { LargeRange } from './largeRange.js'

export type RequestOf<Name extends RpcName> = pb.Messages[pb.Rpcs[Name]['request']]
export type ResponseOf<Name extends RpcName> = Init<pb.Messages[pb.Rpcs[Name]['response']]>

/** What a client says beside the message, whatever it speaks. */
export interface CallMeta {
  /** The client would rather be refused than wait while there is no leader. */
  readonly requireLeader: boolean
  /** Not a version where it cannot be one; '' where none was sent. */
  readonly clientVersion: string
  readonly remote: string
  /** The address of `remote` without its port. */
  readonly host: string
  /**
   * The common name of the certificate that the client proved to hold on this connection, where client
   * certificates are asked for (--client-cert-auth). Always null through the gateway.
   */
  readonly certificateName: string | null
  /** Of the client's user; '' where none was sent. */
  readonly token: string
  /** `kvorum-session` as it was sent, or its numbers from a pipelined call; '' where there is none. Not checked yet. */
  readonly session: string | SessionTag
}

/** A call as its transport knows it, for the budgets of large messages. */
export interface Recipient {
  /** The same object for all calls of one connection. */
  readonly connection: object
  /** Calls back when the response has been sent or the client has gone; at once if that has happened. */
  whenOver(told: () => void): void
}

export interface Call {
  readonly meta: CallMeta
  /** Aborts when the client has gone or its deadline has passed. */
  readonly signal: AbortSignal
  /** Where the time goes that the call takes in the node; none where nobody asks. */
  readonly stages?: StageTimes
  /** Absent: the client is in this process. */
  readonly recipient?: Recipient | undefined
}

/** Of a range there may be more than one message can be made of at a time. */
type AnswerOf<Name extends RpcName> =
  ResponseOf<Name> | (Name extends 'etcdserverpb.KV/Range' ? LargeRange : never)

export type Unary<Name extends RpcName> = (
  edge: Edge,
  request: RequestOf<Name>,
  call: Call,
) => Promise<Result<AnswerOf<Name>>>

/** The side of a stream that goes to the client. */
export interface StreamOut<Response> {
  /** `taken` runs when the transport has passed the message on. */
  send(response: Response, taken?: () => void): void
  /** The same for a message in protobuf, whose pieces may be shared. Absent if the transport encodes messages itself. */
  readonly sendEncoded?: ((encode: () => readonly Uint8Array[], taken?: () => void) => void) | undefined
  /** No more messages; an error becomes the status of the call. Later calls have no effect. */
  end(error?: KvError): void
  /** Whether to go on reading what the client sends. */
  flow(reading: boolean): void
}

/** The side of a stream that comes from the client. Nothing is called after `closed`. */
export interface StreamIn<Request> {
  receive(request: Request): void
  /** The client will send no more, and still wants answers. */
  halfClosed(): void
  /** The call is over, whoever ended it. */
  closed(): void
  /** The server is going. Absent: the stream is ended. */
  stopping?(): void
}

/** A call that came in the messages of a stream. */
export interface CarriedCall {
  readonly name: RpcName
  readonly request: Buffer
  readonly recipient: Recipient
  /** What it says differently from the client of the stream, by the names that gRPC's metadata has for it. */
  readonly fields: readonly pb.PipedField[]
  /** Replaces the session in `fields`; null: it does not. */
  readonly session: SessionTag | null
}

/**
 * Treats it as if the client of the stream had made it by itself. `answered` is called once, perhaps at once. What is returned
 * gives the call up; then it is not called any more.
 */
export type Carry = (
  call: CarriedCall,
  answered: (result: Result<Uint8Array | LargeRange>) => void,
) => () => void

export type Streaming<Name extends RpcName> = (
  edge: Edge,
  out: StreamOut<ResponseOf<Name>>,
  carry: Carry,
) => StreamIn<RequestOf<Name>>

export type Handler<Name extends RpcName> =
  | {
      readonly kind: 'unary'
      readonly handle: Unary<Name>
      /** For other clients, for as long as it takes; that is not slow. */
      readonly waits?: true
      /**
       * It is one request to the node, made of the message and of what this adds; its refusal says whether the call has
       * had an effect.
       */
      readonly single?: Adjust
    }
  | { readonly kind: 'stream'; readonly open: Streaming<Name> }
  /** In the API, and answered with Unimplemented and this text. */
  | { readonly kind: 'absent'; readonly why: string }
