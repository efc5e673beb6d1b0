import { request as httpRequest, type IncomingMessage } from 'node:http'
import { createClusterNode } from '@kvorum/server'
import { freePort } from './freePort.js'
import { running, until, type Running } from './harness.js'

/** A server over a real node, with a history of its own. */
export async function withHistory(...argv: string[]): Promise<Running> {
  const peer = `http://127.0.0.1:${await freePort()}`
  const server = await running(
    [
      '--name=n',
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=n=${peer}`,
      '--election-timeout=100',
      '--heartbeat-interval=20',
      ...argv,
    ],
    { createNode: createClusterNode, graceMs: 1000 },
  )
  await until(() => server.server.node.status().ready, 'the node')
  return server
}

export interface Answer {
  readonly status: number
  readonly headers: Headers
  readonly bytes: Buffer
  readonly text: string
  /** Of JSON. */
  readonly body: Record<string, unknown> | null
}

/** One request about keys, below `/kv`. */
export async function ask(
  { url }: Running,
  method: string,
  path: string,
  body?: string | Uint8Array | object,
  headers: Record<string, string> = {},
): Promise<Answer> {
  const isPlain = body === undefined || typeof body === 'string' || body instanceof Uint8Array
  const response = await fetch(`${url}/kv${path}`, {
    method,
    headers,
    ...(body !== undefined && { body: isPlain ? body : JSON.stringify(body) }),
  })
  const bytes = Buffer.from(await response.arrayBuffer())
  const isJson = /json/.test(response.headers.get('content-type') ?? '') && bytes.length > 0
  return {
    status: response.status,
    headers: response.headers,
    bytes,
    text: bytes.toString(),
    body: isJson ? (JSON.parse(bytes.toString()) as Record<string, unknown>) : null,
  }
}

export const compact = async ({ url }: Running, revision: number): Promise<number> =>
  (await fetch(`${url}/v3/kv/compaction`, { method: 'POST', body: JSON.stringify({ revision }) })).status

/** A stream of events, as far as it has come. */
export interface Events {
  readonly status: () => number
  readonly type: () => string
  /** Data of each, and the id that a browser would send after it. */
  readonly got: () => {
    readonly event: string
    readonly data: Record<string, unknown>
    readonly id: string
  }[]
  /** That of the last block, with data or without. */
  readonly lastId: () => string
  readonly ended: () => boolean
  readonly close: () => void
}

export function listen({ url }: Running, path: string, headers: Record<string, string> = {}): Events {
  let text = ''
  let ended = false
  let response: IncomingMessage | null = null
  const request = httpRequest(`${url}/kv${path}`, { headers }, answer => {
    response = answer
    answer.setEncoding('utf8').on('data', (chunk: string) => (text += chunk))
    answer.on('close', () => (ended = true)).on('error', () => {})
  })
  request.on('error', () => (ended = true)).end()
  const blocks = () => {
    let id = ''
    return text
      .split('\n\n')
      .slice(0, -1)
      .map(block => {
        const field = (name: string) => new RegExp(`^${name}: (.*)$`, 'm').exec(block)?.[1]
        id = field('id') ?? id
        return { event: field('event') ?? 'message', data: field('data'), id }
      })
  }
  return {
    status: () => response?.statusCode ?? 0,
    type: () => response?.headers['content-type'] ?? '',
    got: () =>
      blocks().flatMap(({ event, data, id }) =>
        data === undefined ? [] : [{ event, id, data: JSON.parse(data) as Record<string, unknown> }],
      ),
    lastId: () => blocks().at(-1)?.id ?? '',
    ended: () => ended,
    close: () => request.destroy(),
  }
}

/** The ID of a new session, for the header `Kvorum-Session`. */
export async function openSession({ url }: Running): Promise<string> {
  const answer = await fetch(`${url}/kvorum/v1/session/open`, { method: 'POST', body: '{"ttl":600}' })
  return ((await answer.json()) as { session: string }).session
}
