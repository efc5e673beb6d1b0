import type { Duplex } from 'node:stream'
import type { ClientSocket } from '@kvorum/grpc'
import type { Edge } from '../edge/edge.js'
import { createLibraryGrpc } from './library/server.js'
import { createOwnGrpc } from './own.js'
import type { GrpcTransport } from './transports.js'

/**
 * gRPC over sockets that somebody else accepted. Messages stay bytes here: handlers bring their own codecs, so
 * that one transport can take another's place.
 */
export interface GrpcFront {
  readonly accept: (socket: ClientSocket) => void
  /** Tells clients to go elsewhere and lets calls finish. */
  readonly drain: (graceMs: number) => void
  readonly close: () => void
}

export interface GrpcOptions {
  readonly grpcTransport: GrpcTransport
  /** The common name of a client's certificate is part of its calls. */
  readonly namesUsers: boolean
  /** A client that has been silent for so long is asked whether it is there; 0: never. */
  readonly keepaliveIntervalMs: number
  /** How long it may take to answer. */
  readonly keepaliveTimeoutMs: number
}

const DEFAULTS: GrpcOptions = {
  grpcTransport: 'own',
  namesUsers: false,
  keepaliveIntervalMs: 2 * 60 * 60 * 1000,
  keepaliveTimeoutMs: 20_000,
}

/** Takes HTTP that comes beside gRPC. */
export type AcceptHttp = (connection: Duplex) => void

/** Without `http`, and with the library, HTTP/2 is for gRPC alone. */
export function createGrpc(
  edge: Edge,
  options: Partial<GrpcOptions> = {},
  http: AcceptHttp | null = null,
): GrpcFront {
  const all = { ...DEFAULTS, ...options }
  return all.grpcTransport === 'own' ? createOwnGrpc(edge, all, http) : createLibraryGrpc(edge, all)
}
