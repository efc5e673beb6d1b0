import type { IncomingMessage, ServerResponse } from 'node:http'
import type { JsonRecord } from '@kvorum/protocol'
import type { Edge } from '../../edge/edge.js'
import type { Answer } from './answer.js'
import type { Calls } from './calls.js'
import type { Listeners } from './listeners.js'
import type { Fields, ValuesOf } from './shape.js'

/** One HTTP request, with what its operation may need. */
export interface Exchange {
  readonly edge: Edge
  readonly calls: Calls
  readonly request: IncomingMessage
  readonly listeners: Listeners
  /** Aborts when the client has gone. */
  readonly signal: AbortSignal
  readonly key: Buffer
  /** What stands in braces in the path of the operation; a key is in `key`. */
  readonly path: Readonly<Record<string, string>>
  readonly body: Buffer
  /** Whoever calls it writes the answer himself. */
  readonly takeOver: () => ServerResponse
}

export interface Described {
  readonly description: string
  /** Schemas of a body by its type; absent: it has none. */
  readonly content?: Readonly<Record<string, JsonRecord>>
  /** Of a response: the names of its headers, and what they say. */
  readonly headers?: Readonly<Record<string, string>>
  /** Of a body that is sent. */
  readonly example?: string
}

/** One thing that can be done over HTTP: the routes are made from these, and so is the document about them. */
export interface Operation<Query extends Fields = Fields> {
  readonly method: 'GET' | 'PUT' | 'DELETE' | 'POST'
  readonly path:
    | '/kv/{key}'
    | '/kv'
    | '/cluster'
    | '/cluster/events'
    | '/services'
    | '/services/{service}'
    | '/services/{service}/{id}'
  readonly name: string
  readonly summary: string
  readonly query: Query
  /** Names of request headers, and what they do. */
  readonly headers: Readonly<Record<string, string>>
  readonly body?: Described
  /** By status. */
  readonly answers: Readonly<Record<number, Described>>
  /** Null: it has taken over. Throws MalformedError for what is not understood. */
  readonly handle: (exchange: Exchange, query: ValuesOf<Query>) => Promise<Answer | null>
}

/** Keeps the types of a query, which a list of operations forgets. */
export const operation = <Query extends Fields>(made: Operation<Query>): Operation =>
  made as unknown as Operation
