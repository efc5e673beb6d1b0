import { fromUtf8, utf8 } from './bytes.js'
import { LIMITS } from './limits.js'

/**
 * How a server of a service is written in the store, at `services/<service>/<id>`. The value is that of etcd's naming package,
 * whose clients find it there, too, with more fields:
 *
 *     {"Op":0,"Addr":"10.0.0.7:8080","Metadata":{...},"Weight":2,"Zone":"a","Tags":["new"],"Check":{...},"Health":{...}}
 */
export const SERVICES = 'services/'

export interface ServiceInstance {
  /** host:port; without a check it may be anything that its clients understand. */
  readonly address: string
  /** Any JSON value. */
  readonly metadata?: unknown
  /** Its share of the clients, compared with the others; 0: only where there is no other. Absent: 1. */
  readonly weight?: number
  readonly zone?: string
  readonly tags?: readonly string[]
  /** What the cluster does to see whether it lives; absent: it is taken to be healthy for as long as its key is there. */
  readonly check?: ServiceCheck
  /** What came of that; absent: nothing yet. */
  readonly health?: ServiceHealth
}

/** Times are in seconds. */
export type ServiceCheck = {
  readonly interval: number
  readonly timeout: number
  /** Checks in a row that fail before it counts as unhealthy. */
  readonly failures: number
  /** Unhealthy for so long, it is removed; 0: never. */
  readonly deregisterAfter: number
} & (
  | { readonly kind: 'tcp' }
  /** GET of `path`. `status` is the one expected; 0: any from 200 to 299. */
  | { readonly kind: 'http'; readonly path: string; readonly status: number }
)

export interface ServiceHealth {
  readonly state: 'healthy' | 'unhealthy'
  /** Seconds since 1970. */
  readonly since: number
  /** Why it is unhealthy. */
  readonly reason?: string
}

type Bounds = readonly [least: number, most: number]

/** What may be said of an instance. Whoever takes one from people tells them the same. */
export const SERVICE_BOUNDS = {
  weight: [0, 65_535],
  interval: [1, 3_600],
  timeout: [1, 60],
  failures: [1, 100],
  deregisterAfter: [0, 30 * 24 * 3_600],
  status: [0, 599],
} as const satisfies Readonly<Record<string, Bounds>>

export const CHECK_DEFAULTS = { interval: 10, timeout: 2, failures: 3, deregisterAfter: 0 } as const
export const HTTP_DEFAULTS = { path: '/', status: 0 } as const

/** A label of DNS in small letters, so that the service has a name there, too. */
export const SERVICE_NAME = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/
/** Zones, tags and ids. */
export const SERVICE_WORD = /^[\w.:-]{1,63}$/
const PATH = /^\/[\x21-\x7e]{0,1023}$/
const HOST = /^[A-Za-z0-9_](?:[\w.-]{0,252})$/

export interface HostPort {
  readonly host: string
  readonly port: number
}

/** Null: it is no host with a port. An IPv6 address stands in brackets. */
export function hostPortIn(address: string): HostPort | null {
  const [, six, host, digits] = /^(?:\[([0-9a-f:.]{2,45})\]|([^[\]:]+)):(\d{1,5})$/i.exec(address) ?? []
  const port = Number(digits)
  if (!(port > 0 && port < 65_536)) return null
  if (six !== undefined) return { host: six.toLowerCase(), port }
  return HOST.test(host!) ? { host: host!.toLowerCase(), port } : null
}

const isWhole = (value: unknown, [least, most]: Bounds): boolean =>
  Number.isSafeInteger(value) && (value as number) >= least && (value as number) <= most

const isWord = (value: unknown): boolean => typeof value === 'string' && SERVICE_WORD.test(value)
const WORD = 'must be 1 to 63 letters, digits, dots, colons, hyphens and underscores'

const wholeProblem = (name: string, value: unknown, bounds: Bounds): string | null =>
  isWhole(value, bounds) ? null : `${name} must be a whole number from ${bounds[0]} to ${bounds[1]}`

/** Whether its JSON has more than `levels` lists and objects inside each other. What has a `toJSON` is not looked into. */
function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false
  if ('toJSON' in value && typeof value.toJSON === 'function') return false
  return levels === 0 || Object.values(value).some(inner => isDeeper(inner, levels - 1))
}

/** What is wrong with an instance, as a sentence without its end; null: nothing. */
export function instanceProblem(instance: ServiceInstance): string | null {
  const { address, weight = 1, zone = '-', tags = [], check } = instance
  if (typeof address !== 'string') return 'address must be text, such as 10.0.0.7:8080'
  const share = wholeProblem('weight', weight, SERVICE_BOUNDS.weight)
  if (share !== null) return share
  if (!isWord(zone)) return `zone ${WORD}`
  if (!Array.isArray(tags) || tags.length > LIMITS.serviceTagsMax || !tags.every(isWord))
    return `tags must be a list of at most ${LIMITS.serviceTagsMax}, each of which ${WORD}`
  // The whole instance: a hand-written one may have anything in its check and health, too.
  if (isDeeper(instance, LIMITS.serviceDepthMax + 1))
    return `metadata can be nested at most ${LIMITS.serviceDepthMax} levels deep`
  if (check === undefined) return null
  if (hostPortIn(address) === null) return 'address must be a host and a port, such as 10.0.0.7:8080'
  return checkProblem(check)
}

function checkProblem(check: unknown): string | null {
  if (typeof check !== 'object' || check === null) return 'check must be an object'
  const { kind, path, ...numbers } = check as Readonly<Record<string, unknown>>
  if (kind !== 'http' && kind !== 'tcp') return 'check.kind must be http or tcp'
  for (const name of ['interval', 'timeout', 'failures', 'deregisterAfter'] as const) {
    const problem = wholeProblem(`check.${name}`, numbers[name], SERVICE_BOUNDS[name])
    if (problem !== null) return problem
  }
  if (kind === 'tcp') return null
  if (typeof path !== 'string' || !PATH.test(path))
    return 'check.path must begin with a slash and be URL-encoded'
  return wholeProblem('check.status', numbers.status, SERVICE_BOUNDS.status)
}

/** What was left out of a check, put in. */
export const wholeCheck = (check: Partial<ServiceCheck> & Pick<ServiceCheck, 'kind'>): ServiceCheck =>
  ({ ...CHECK_DEFAULTS, ...(check.kind === 'http' && HTTP_DEFAULTS), ...check }) as ServiceCheck

export const isHealthy = ({ check, health }: ServiceInstance): boolean =>
  check === undefined || health?.state === 'healthy'

export function encodeInstance(instance: ServiceInstance): Uint8Array {
  const { address, metadata = null, weight, zone, tags, check, health } = instance
  const own = { Weight: weight, Zone: zone, Tags: tags, Check: check, Health: health }
  return utf8(JSON.stringify({ Op: 0, Addr: address, Metadata: metadata, ...own }))
}

/** Null: the value says nothing of an instance, or nothing that makes sense. */
export function decodeInstance(value: Uint8Array): ServiceInstance | null {
  const found = objectIn(value)
  if (found === null) return null
  const { Addr, Metadata, Weight, Zone, Tags, Check, Health } = found
  const check = typeof Check === 'object' && Check !== null ? wholeCheck(Check as ServiceCheck) : Check
  const instance = {
    address: Addr,
    ...(Metadata != null && { metadata: Metadata }),
    ...(Weight !== undefined && { weight: Weight }),
    ...(Zone !== undefined && { zone: Zone }),
    ...(Tags !== undefined && { tags: Tags }),
    ...(check !== undefined && { check }),
    ...(isHealth(Health) && { health: Health }),
  } as ServiceInstance
  return instanceProblem(instance) === null ? instance : null
}

function objectIn(value: Uint8Array): Readonly<Record<string, unknown>> | null {
  try {
    const found: unknown = JSON.parse(fromUtf8(value))
    return typeof found === 'object' ? (found as Readonly<Record<string, unknown>>) : null
  } catch {
    return null
  }
}

/** Seconds before and after 1970 that a `Date` can hold. */
const DATES: Bounds = [-8.64e12, 8.64e12]

function isHealth(found: unknown): found is ServiceHealth {
  const { state, since } = (found ?? {}) as Partial<ServiceHealth>
  return (state === 'healthy' || state === 'unhealthy') && isWhole(since, DATES)
}

/** Whether the same is checked in the same way, in whatever order it was written. */
export const isCheckedAlike = (one: ServiceInstance, other: ServiceInstance): boolean =>
  one.address === other.address &&
  one.check !== undefined &&
  other.check !== undefined &&
  JSON.stringify(wholeCheck(one.check)) === JSON.stringify(wholeCheck(other.check))

/**
 * An instance that is written again stays healthy, if the same is still checked at the same address. An unhealthy one
 * starts afresh: it may just have restarted, and must not be removed for the time that it was down before.
 */
export function withHealthOf(next: ServiceInstance, before: ServiceInstance | null): ServiceInstance {
  const isSame = before?.health?.state === 'healthy' && isCheckedAlike(next, before)
  return isSame ? { ...next, health: before.health } : next
}

/** Where the instances of a service are: those of the registry, and those that `register` of the client wrote without a check. */
export const serviceFolders = (service: string): readonly string[] =>
  `${service}/` === SERVICES ? [`${SERVICES}${service}/`] : [`${SERVICES}${service}/`, `${service}/`]
