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
    for (const kv of found.value.kvs) {
      const instance = decodeInstance(kv.value)
      const id = fromUtf8(kv.key.subarray(utf8(folder).length))
      if (instance !== null && isWished(instance, wish)) instances.push(shown(id, instance))
    }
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

interface Found {
  readonly revision: number
  readonly kvs: readonly KeyValue[]
}

async function readAll(calls: Calls, folder: string, at: number): Promise<Result<Found>> {
  const { start, end } = prefixRange(utf8(folder))
  const kvs: KeyValue[] = []
  let revision = at
  for (let from = start; ; from = successor(kvs.at(-1)!.key)) {
    const message = { ...rangeFields({ start: from, end }), revision, limit: INSTANCES_MAX - kvs.length }
    const page = await calls.run<RangePage>(PAGE, message)
    if (!page.ok) return page
    const { header, kvs: found, next } = page.value
    if (revision === 0) revision = header.revision
    kvs.push(...found)
    if (isLast(next) || found.length === 0 || kvs.length >= INSTANCES_MAX) return ok({ revision, kvs })
  }
}
