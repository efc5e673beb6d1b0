import { closeEdge, type Edge } from './edge/edge.js'
import type { FirstLeader } from './edge/firstLeader.js'
import type { Port } from './edge/port.js'
import type { GrpcFront } from './grpc/front.js'
import type { HttpFront } from './http/server.js'

/** Connections that are still there are cut by then: longer than a node takes to stop. */
const CUT_MS = 30_000

export interface Closing {
  close(): void
}

export interface Fronts {
  readonly grpc: GrpcFront
  readonly firstLeader: FirstLeader
  readonly http: HttpFront
  readonly metrics: HttpFront
  readonly ports: readonly Port[]
  /** What this server does beside answering calls. */
  readonly helpers: readonly Closing[]
}

export interface Stopping {
  waitsFor: string
}

/** Stop accepting, send clients elsewhere and answer them until they have gone, let the node finish, cut the rest. */
export async function shutDown(
  edge: Edge,
  { grpc, firstLeader, http, metrics, ports, helpers }: Fronts,
  graceMs: number,
  stopping: Stopping,
): Promise<void> {
  edge.state.leaving = true
  stopping.waitsFor = 'clients to go to another member'
  for (const port of ports) port.stopListening()
  firstLeader.close()
  for (const each of helpers) each.close()
  for (const stream of edge.state.streams) stream.stop()
  for (const front of [http, metrics]) front.drain(CUT_MS)
  grpc.drain(CUT_MS)
  await emptied(ports, graceMs)
  edge.state.stopping = true
  stopping.waitsFor = 'the node: requests under way, its log, its state store'
  await edge.node.stop()
  stopping.waitsFor = 'connections of clients'
  await emptied(ports, graceMs)
  for (const port of ports) port.destroy()
  grpc.close()
  await Promise.all([http, metrics].map(front => front.close()))
  closeEdge(edge)
  stopping.waitsFor = 'the audit log'
  await edge.audit?.close()
  stopping.waitsFor = 'the collector of traces'
  await edge.tracing?.close()
}

const LOOK_MS = 10

/** Resolves when no connection is left, or after the grace. */
function emptied(ports: readonly Port[], graceMs: number): Promise<void> {
  return new Promise(resolve => {
    let left = Math.ceil(graceMs / LOOK_MS)
    const timer = setInterval(() => {
      if (left-- > 0 && ports.some(port => port.connections > 0)) return
      clearInterval(timer)
      resolve()
    }, LOOK_MS)
  })
}
