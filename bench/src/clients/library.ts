import { connect, type ConnectOptions } from '@kvorum/client'
import { Etcd3 } from 'etcd3'
import type { System } from '../cluster.js'

/** A client library as a program uses it, with nothing set but where the servers are. */
export interface Library {
  put(key: string, value: Buffer): Promise<unknown>
  get(key: string): Promise<unknown>
}

export const keyOf = (number: number): string => `bench/${number}`

export const LIBRARIES = {
  kvorum: { title: "kvorum's client", system: 'ours', open: ours({}) },
  plain: { title: "kvorum's client, exactlyOnce: false", system: 'ours', open: ours({ exactlyOnce: false }) },
  alone: {
    title: "kvorum's client, pipelining: false",
    system: 'ours',
    open: ours({ pipelining: false }),
  },
  etcd3: { title: 'npm etcd3', system: 'etcd', open: etcd3 },
} as const satisfies Record<
  string,
  { title: string; system: System; open: (endpoints: readonly string[]) => Promise<Library> }
>

export type LibraryName = keyof typeof LIBRARIES

function ours(options: Partial<ConnectOptions>): (endpoints: readonly string[]) => Promise<Library> {
  return endpoints => connect({ endpoints, ...options })
}

async function etcd3(endpoints: readonly string[]): Promise<Library> {
  const client = new Etcd3({ hosts: [...endpoints] })
  return {
    put: (key, value) => client.put(key).value(value).exec(),
    get: key => client.get(key).buffer(),
  }
}
