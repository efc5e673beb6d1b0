import {
  decodeInstance,
  fromUtf8,
  isHealthy,
  LIMITS,
  ok,
  prefixRange,
  refuse,
  serviceFolders,
  successor,
  utf8,
  type KeyValue,
  type KvError,
  type Result,
  type ServiceInstance,
} from '@kvorum/model'
import { isLast, type RangePage } from '../../rpc/rangePages.js'
import type { Calls } from '../kv/calls.js'
import { PAGE } from '../kv/listPage.js'
import { rangeFields } from '../kv/reads.js'

/** What is asked of a service. */
export interface Wish {
  readonly service: string
  /** Those that are not healthy, too. */
  readonly all: boolean
  readonly zone: string | null
  readonly tag: string | null
}

/** The instances of a service at one revision. */
export interface Seen {
  readonly revision: number
  readonly instances: readonly object[]
  /** Where they are, as far as the user may look. */
  readonly folders: readonly string[]
}

/** Behind the last pages that fit, instances are left out. */
const INSTANCES_MAX = LIMITS.serviceInstancesMax
/** A folder may hold other keys too. A lookup stops after this many pages that had some. */
const MIXED_PAGES_MAX = 16

/** `at`: a revision of the past; 0: now. */
export async function look(calls: Calls, wish: Wish, at = 0): Promise<Result<Seen>> {
  let revision = at
  let denied: KvError | null = null
  const folders: string[] = []
  const instances: object[] = []
  for (const folder of serviceFolders(wish.service)) {
    const found = await readAll(calls, folder, revision)
    if (!found.ok) {
      if (found.error.code !== 'permissionDenied') return found
      denied = found.error
      continue
    }
    revision = found.value.revision
    folders.push(folder)
    for (const { id, instance } of found.value.instances)
      if (isWished(instance, wish)) instances.push(shown(id, instance))
  }
  if (folders.length === 0) return { ok: false, error: denied ?? refuse('internal').error }
  return ok({ revision, instances, folders })
}

const isWished = (instance: ServiceInstance, { all, zone, tag }: Wish): boolean =>
  (all || isHealthy(instance)) &&
  (zone === null || instance.zone === zone) &&
  (tag === null || instance.tags?.includes(tag) === true)

/** What people get to see; what was left out is as it is by default. */
export function shown(id: string, instance: ServiceInstance): object {
  const { address, weight = 1, zone, tags = [], metadata, check, health } = instance
  const since = health === undefined ? undefined : new Date(health.since * 1000).toISOString()
  const isUnhealthy = health?.state === 'unhealthy'
  return {
    id,
    address,
    weight,
    ...(zone !== undefined && { zone }),
    ...(tags.length > 0 && { tags }),
    ...(metadata !== undefined && { metadata }),
    ...(check !== undefined && { check }),
    health: check === undefined ? 'healthy' : (health?.state ?? 'unknown'),
    ...(isUnhealthy && { since, reason: health.reason }),
  }
}

interface Named {
  readonly id: string
  readonly instance: ServiceInstance
}

interface Found {
  readonly revision: number
  readonly instances: readonly Named[]
}

async function readAll(calls: Calls, folder: string, at: number): Promise<Result<Found>> {
  const { start, end } = prefixRange(utf8(folder))
  const instances: Named[] = []
  let [from, revision, mixedPages] = [start, at, 0]
  while (instances.length < INSTANCES_MAX && mixedPages < MIXED_PAGES_MAX) {
    const message = { ...rangeFields({ start: from, end }), revision, limit: INSTANCES_MAX }
    const page = await calls.run<RangePage>(PAGE, message)
    if (!page.ok) return page
    const { header, kvs, next } = page.value
    if (revision === 0) revision = header.revision
    const found = kvs.flatMap(kv => instanceIn(kv, start.length))
    instances.push(...found)
    if (kvs.length === 0 || (isLast(next) && !next.more)) break
    if (found.length < kvs.length) mixedPages++
    from = successor(kvs.at(-1)!.key)
  }
  return ok({ revision, instances: instances.slice(0, INSTANCES_MAX) })
}

function instanceIn({ key, value }: KeyValue, idAt: number): readonly Named[] {
  const instance = decodeInstance(value)
  return instance === null ? [] : [{ id: fromUtf8(key.subarray(idAt)), instance }]
}
