import { KvorumError } from '@kvorum/client'
import type { Init, pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { Explained } from '../explained.js'
import { quote } from '../format/quote.js'
import { hasTooManyBytes, inParts } from '../inParts.js'
import type { RequestedRange } from '../keyRange.js'
import { pagesOf } from '../pages.js'
import { isPassing } from '../passing.js'
import { writeTogether } from '../writeTogether.js'
import type { WriteCheck } from './ownSource.js'
import { POSITIONS } from './position.js'

export interface MirrorPlan {
  readonly range: RequestedRange
  /** 0: first everything that is there, then the changes. Else only the changes from this revision on. */
  readonly from: number
  /** Of one transaction. */
  readonly opsMax: number
  /** The key that a key has in the destination. Empty: it cannot be stored there, and is skipped. */
  readonly target: (key: Uint8Array) => Uint8Array
}

type Op = Init<pb.RequestOp>

export const TXN_BYTES_MAX = 1024 * 1024

/**
 * Copies keys into another cluster and goes on with every change, in the order of the revisions; what changed at one
 * revision arrives in one transaction, unless that is too large. Rejects when it cannot go on.
 */
export async function mirror(
  source: Connection,
  destination: Connection,
  plan: MirrorPlan,
  told: Told,
  check?: WriteCheck,
): Promise<void> {
  const write = async (ops: readonly Op[], total: number | null): Promise<void> => {
    await check?.(ops.map(keyOf))
    await writeAll(destination, ops.filter(hasKey), plan.opsMax, {
      ...told,
      copied: keys => told.copied(keys, total),
    })
  }
  const start = plan.from > 0 ? plan.from : (await copyAll(source, plan, write)) + 1
  for await (const response of source.watch({ ...plan.range, start_revision: start })) {
    if (response.canceled) throw new Error(reasonOf(response))
    for (const events of byRevision(response.events))
      await write(
        events.map(event => opOf(event, plan)),
        null,
      )
  }
}

export interface Told {
  /** `total`: how many there are at first; null while changes follow one another. */
  copied(keys: number, total: number | null): void
  /** The destination has not taken a write; when this resolves, it is sent again. */
  again(reason: string, failures: number): Promise<void>
}

/** The revision that was copied. */
async function copyAll(
  source: Connection,
  { range, target }: MirrorPlan,
  write: (ops: readonly Op[], total: number | null) => Promise<void>,
): Promise<number> {
  let [revision, total] = [0, 0]
  for await (const page of pagesOf(source, range)) {
    revision ||= page.header?.revision ?? 0
    total ||= page.count
    await write(
      page.kvs.map(kv => ({ request_put: { key: target(kv.key), value: kv.value } })),
      total,
    )
  }
  return revision
}

export const opOf = ({ type, kv }: pb.Event, { target }: MirrorPlan): Op => {
  const key = target(kv!.key)
  return type === 0 ? { request_put: { key, value: kv!.value } } : { request_delete_range: { key } }
}

const keyOf = (op: Op): Uint8Array => (op.request_put ?? op.request_delete_range)!.key!
const hasKey = (op: Op): boolean => keyOf(op).length > 0

export function byRevision(events: readonly pb.Event[]): pb.Event[][] {
  const groups: pb.Event[][] = []
  for (const event of events) {
    const last = groups.at(-1)
    if (last?.[0]?.kv?.mod_revision === event.kv?.mod_revision && last !== undefined) last.push(event)
    else groups.push([event])
  }
  return groups
}

export const sizeOf = ({ request_put: put, request_delete_range: deletion }: Op): number =>
  (put?.key?.length ?? 0) + (put?.value?.length ?? 0) + (deletion?.key?.length ?? 0)

async function writeAll(
  destination: Connection,
  ops: readonly Op[],
  opsMax: number,
  told: Told,
): Promise<void> {
  let part: Op[] = []
  let bytes = 0
  const send = async (): Promise<void> => {
    await writeFitting(part, some => untilWritten(destination, some, told))
    told.copied(part.length, null)
    part = []
    bytes = 0
  }
  for (const op of ops) {
    const size = sizeOf(op)
    if (part.length > 0 && (part.length === opsMax || bytes + size > TXN_BYTES_MAX)) await send()
    part.push(op)
    bytes += size
  }
  if (part.length > 0) await send()
}

/**
 * In smaller parts if the destination takes fewer bytes. Null stands for a mirror's position. If the destination refuses, the
 * failure says so, since the source's errors have the same texts.
 */
export async function writeFitting<Item extends Op | null>(
  items: readonly Item[],
  write: (part: readonly Item[]) => Promise<void>,
): Promise<void> {
  let tried = items
  await inParts(items, part => write((tried = part)), hasTooManyBytes).catch((error: unknown) => {
    if (!(error instanceof KvorumError)) throw error
    const advice = hasTooManyBytes(error) ? ' Restart its members with a higher --max-request-bytes.' : ''
    throw new Explained(error, `The destination refused to write ${namesOf(tried)}.${advice}`)
  })
}

function namesOf([first = null, ...rest]: readonly (Op | null)[]): string {
  if (first === null) return `the mirror's position under ${POSITIONS}`
  return `the key ${quote(keyOf(first))}${rest.length === 0 ? '' : ` and ${rest.length} more in one transaction`}`
}

/** Nobody else writes there: what was perhaps carried out already may be sent again. */
async function untilWritten(destination: Connection, success: readonly Op[], told: Told): Promise<void> {
  for (let failures = 1; ; failures++) {
    try {
      await writeTogether(destination, success)
      return
    } catch (error) {
      if (!isPassing(error)) throw error
      await told.again(error.message, failures)
    }
  }
}

export const reasonOf = ({ compact_revision: compacted, cancel_reason: reason }: pb.WatchResponse): string =>
  compacted > 0
    ? `the changes before revision ${compacted} have been compacted, so the mirror cannot continue. ` +
      'Start it with --name and --replace: a plain restart would leave deleted keys in the destination. ' +
      'This deletes every key under the destination prefix that the source does not have.'
    : `the server canceled the watch: ${reason === '' ? 'it gave no reason' : reason}`
