import { connect, type KvorumClient } from '@kvorum/client'
import type { Cluster } from '../cluster.js'
import type { Http2Connection } from '../http2/connection.js'
import { HOST } from '../loopback.js'

/** What the participants of a load share. Each would have a connection of its own, but that is more than one process can drive. */
export interface Crowd {
  readonly cluster: Cluster
  readonly size: number
  /** With default options. */
  readonly client: (participant: number) => KvorumClient
  /** Without a session, like etcd's clients. */
  readonly plainClient: (participant: number) => KvorumClient
  /** Does not retry. */
  readonly connection: (participant: number) => Http2Connection
  readonly close: () => Promise<unknown>
}

/** Prepares a cluster, and returns what each participant does. */
export type Load = (crowd: Crowd) => Promise<(participant: number) => Promise<unknown>>

export const PATIENCE_MS = 90_000
const CONNECTIONS = 12

export const each = <Value>(count: number, make: (at: number) => Value): Value[] =>
  Array.from({ length: count }, (_, at) => make(at))

export async function gather(cluster: Cluster, size: number): Promise<Crowd> {
  const endpoints = each(cluster.size, member => `http://${HOST}:${cluster.port(member)}`)
  const clients = await Promise.all(each(CONNECTIONS, () => connect({ endpoints })))
  const plain = await Promise.all(each(CONNECTIONS, () => connect({ endpoints, exactlyOnce: false })))
  const connections = await Promise.all(each(CONNECTIONS, at => cluster.connect(at % cluster.size)))
  return {
    cluster,
    size,
    client: participant => clients[participant % CONNECTIONS]!,
    plainClient: participant => plain[participant % CONNECTIONS]!,
    connection: participant => connections[participant % CONNECTIONS]!,
    close: () => Promise.all([...clients, ...plain, ...connections].map(async client => client.close())),
  }
}
