import { Resolver } from 'node:dns/promises'
import { request } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { hostPortIn, type HostPort, type ServiceCheck, type ServiceInstance } from '@kvorum/model'
import type { Parsed } from '../config/flag.js'

/** Of one check: null, or why it failed. Never rejects. */
export type Outcome = string | null

export interface CheckParts {
  /** Whether it may be dialled: the address as it is to be. */
  readonly may: (address: string, port: number) => Parsed<string> | Promise<Parsed<string>>
  /** The addresses of a name; rejects where there are none. */
  readonly resolve: (host: string, timeoutMs: number) => Promise<readonly string[]>
}

/**
 * Looks once whether an instance answers. Of a name, the address that is judged is the one that is dialled. There is no other way
 * from here to the network: no proxy, no redirect, no connection that is used again.
 */
export async function runCheck(
  { address, check }: ServiceInstance,
  parts: CheckParts,
  signal: AbortSignal,
): Promise<Outcome> {
  const place = hostPortIn(address)
  if (place === null || check === undefined) return `${address} is not a host and a port`
  const timeoutMs = check.timeout * 1000
  const due = performance.now() + timeoutMs
  const found = await addressOf(place, parts, timeoutMs)
  if (!found.ok) return found.reason
  const allowed = await parts.may(found.value, place.port)
  if (!allowed.ok) return allowed.reason
  const socket = connect({ host: allowed.value, port: place.port })
  // Whatever comes after the answer is of no interest.
  socket.on('error', () => {})
  const late = (): void => void socket.destroy(new Error(`no answer within ${check.timeout} s`))
  // A timer of its own: signals that are combined of others may be collected before they fire.
  const timer = setTimeout(late, Math.max(0, due - performance.now()))
  if (signal.aborted) late()
  signal.addEventListener('abort', late, { once: true })
  try {
    return await (check.kind === 'tcp' ? connected(socket) : answered(socket, place, check))
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', late)
    socket.destroy()
  }
}

/** Asked outside the pool of threads that also syncs the disk: names that hang are not to hold up writes. */
export async function resolveName(host: string, timeoutMs: number): Promise<readonly string[]> {
  if (host === 'localhost') return ['127.0.0.1']
  const resolver = new Resolver({ timeout: timeoutMs, tries: 1 })
  const late = setTimeout(() => resolver.cancel(), timeoutMs)
  try {
    return await resolver.resolve4(host).catch(() => resolver.resolve6(host))
  } finally {
    clearTimeout(late)
  }
}

async function addressOf(
  { host }: HostPort,
  { resolve }: CheckParts,
  timeoutMs: number,
): Promise<Parsed<string>> {
  if (isIP(host) !== 0) return { ok: true, value: host }
  try {
    const [first] = await resolve(host, timeoutMs)
    if (first !== undefined) return { ok: true, value: first }
  } catch {
    // Whatever DNS says: there is no address to check.
  }
  return { ok: false, reason: `the name ${host} has no address` }
}

const connected = (socket: Socket): Promise<Outcome> =>
  new Promise(resolve => {
    socket.once('connect', () => resolve(null))
    socket.once('error', error => resolve(reasonOf(error)))
  })

/** Nothing but the status is read. */
const answered = (
  socket: Socket,
  { host, port }: HostPort,
  { path, status }: Extract<ServiceCheck, { kind: 'http' }>,
): Promise<Outcome> =>
  new Promise(resolve => {
    const headers = {
      host: `${host.includes(':') ? `[${host}]` : host}:${port}`,
      'user-agent': 'kvorum-check',
      connection: 'close',
    }
    // Without an agent: one would make a connection of its own.
    const asked = request({ path, headers, createConnection: () => socket }, response => {
      const { statusCode = 0 } = response
      const isExpected = status === 0 ? statusCode >= 200 && statusCode < 300 : statusCode === status
      resolve(isExpected ? null : `status ${statusCode}`)
      response.destroy()
    })
    // An answer that switches protocols brings neither a response nor an error.
    asked.on('close', () => resolve('the connection was closed without an answer'))
    asked.on('error', error => resolve(reasonOf(error))).end()
  })

const reasonOf = (error: NodeJS.ErrnoException): string => error.code ?? error.message
