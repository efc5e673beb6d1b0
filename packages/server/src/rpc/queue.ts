import { EMPTY, LIMITS, NO_LEASE, ok, pointRange, refuse } from '@kvorum/model'
import type { ErrorCode, KvError, Result, Revision } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'
import { trusted } from '../services/trusted.js'
import { ask } from './ask.js'
import type { Call, ResponseOf } from './handler.js'
import { watchKeys } from './keyWatch.js'
import { completeGrant } from './lease.js'

/**
 * The queue that locks and elections are: keys `<name>/<lease in hexadecimal>` that live as long as their
 * leases, in the order of their create revisions. Who has nobody before him holds the lock or leads.
 */
export interface Contender {
  readonly name: Uint8Array
  /** 0: the server makes a lease that nobody renews. */
  readonly lease: bigint
  readonly value: Uint8Array
}

export interface Place {
  readonly name: Uint8Array
  readonly key: Uint8Array
  readonly lease: bigint
  readonly ownLease: boolean
  /** Create revision of the key. */
  readonly created: Revision
  /** The value of the key where it was there before; null where this call made it. */
  readonly found: Uint8Array | null
  readonly header: Header
}

export type Header = ResponseOf<'etcdserverpb.KV/Range'>['header']
type Caller = Pick<Call, 'signal'>

const RANGE = 'etcdserverpb.KV/Range'
const TXN = 'etcdserverpb.KV/Txn'
const OWN_LEASE_SECONDS = 60

/** What a call goes on with when its client has gone: the effects must be known to be undone. */
export const unhurried = <Given extends Caller>(call: Given): Given => ({
  ...call,
  signal: new AbortController().signal,
})

/** All keys of the queue: '0' is the byte after '/'. */
export const queueRange = (name: Uint8Array) => ({
  key: Buffer.concat([name, Buffer.from('/')]),
  range_end: Buffer.concat([name, Buffer.from('0')]),
})

/** The key is the first of its queue; the create revision proves that nobody has replaced it. */
export const isStill = (key: Uint8Array, created: Revision) => ({
  key,
  target: pb.CompareCompareTarget.CREATE,
  result: pb.CompareCompareResult.EQUAL,
  create_revision: created,
})

export async function leaseFor(edge: Edge, lease: bigint, call: Caller): Promise<Result<bigint>> {
  if (lease !== NO_LEASE) return ok(lease)
  const grant = { TTL: OWN_LEASE_SECONDS }
  const granted = await ask(edge, 'etcdserverpb.Lease/LeaseGrant', grant, call, completeGrant)
  return granted.ok ? ok(granted.value.ID ?? NO_LEASE) : granted
}

/** Joins the queue, or finds the place that the lease has in it already. */
export async function takePlace(
  edge: Edge,
  { name, lease: given, value }: Contender,
  call: Caller,
): Promise<Result<Place>> {
  const patient = unhurried(call)
  const granted = await leaseFor(edge, given, patient)
  if (!granted.ok) return granted
  const lease = granted.value
  const key = Buffer.concat([name, Buffer.from(`/${lease.toString(16)}`)])
  const txn = {
    compare: [isStill(key, 0)],
    success: [{ request_put: { key, value, lease } }],
    failure: [{ request_range: { key } }],
  }
  const taken = await join(edge, txn, patient)
  if (!taken.ok) return taken
  const { header, succeeded = false, responses = [] } = taken.value
  const before = succeeded ? undefined : responses[0]?.response_range?.kvs?.[0]
  return ok({
    name,
    key,
    lease,
    ownLease: given === NO_LEASE,
    created: before?.create_revision ?? header?.revision ?? 0,
    found: succeeded ? null : (before?.value ?? EMPTY),
    header,
  })
}

type Joined = Result<ResponseOf<typeof TXN>>

/** After the loss of a leader it only looks for the key. If it joined again, the first attempt could recreate a released key. */
async function join(edge: Edge, txn: Init<pb.TxnRequest>, call: Caller): Promise<Joined> {
  const sent = await ask(edge, TXN, txn, call)
  if (sent.ok || !LEADER_LOST.has(sent.error.code)) return sent
  const found = await ask(edge, TXN, { ...txn, success: [] }, call)
  return found.ok && found.value.succeeded !== true ? found : sent
}

/** Leaves the queue, whatever has become of the client or its rights. Best effort: what stays goes with its lease. */
export async function leave(edge: Edge, place: Place, call: Caller): Promise<void> {
  const patient = unhurried(call)
  const own = trusted({ ...edge, node: edge.unguarded })
  const { key, created, lease } = place
  const txn = { compare: [isStill(key, created)], success: [{ request_delete_range: { key } }] }
  if (place.ownLease)
    await acrossLeaders(() => ask(own, 'etcdserverpb.Lease/LeaseRevoke', { ID: lease }, patient))
  else await acrossLeaders(() => ask(own, TXN, txn, patient))
}

const LEADER_LOST: ReadonlySet<ErrorCode> = new Set(['timeoutConnectionLost', 'timeoutLeaderFailure'])
const ATTEMPTS_MAX = 3

/** For a write that is safe to repeat. A key that no call waits with would block the queue until its lease ends. */
async function acrossLeaders(write: () => Promise<Result<unknown>>): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    const result = await write()
    if (result.ok || !LEADER_LOST.has(result.error.code)) return
  }
}

/** Waits for its turn, and is refused with `lost` if its own key has gone meanwhile, as when its lease has ended. */
export async function reachFront(
  edge: Edge,
  place: Place,
  call: Caller,
  lost: 'sessionExpired' | 'electionNotLeader',
): Promise<Result<Header>> {
  const waited = await waitTurn(edge, place, call)
  if (!waited.ok) return waited
  if (waited.value !== null) return ok(waited.value)
  const own = await ask(edge, RANGE, { key: place.key }, call)
  if (!own.ok) return own
  const { kvs = [], header } = own.value
  return kvs[0]?.create_revision === place.created ? ok(header) : refuse(lost)
}

/** Waits until nobody is in front. Returns the header of a response that had the place's key; null: it may be gone by now. */
async function waitTurn(edge: Edge, place: Place, call: Caller): Promise<Result<Header | null>> {
  for (let waited = false; ; waited = true) {
    if (call.signal.aborted) return refuse('canceled')
    const before = await ask(
      edge,
      RANGE,
      {
        ...queueRange(place.name),
        limit: 2,
        sort_order: pb.RangeRequestSortOrder.DESCEND,
        sort_target: pb.RangeRequestSortTarget.CREATE,
        // A key that this call has made is the only one of its revision, so the same read can confirm it.
        max_create_revision: place.found === null ? place.created : place.created - 1,
        keys_only: true,
      },
      call,
    )
    if (!before.ok) return before
    const { kvs = [], header } = before.value
    const next = kvs.find(kv => kv.create_revision !== place.created)?.key
    if (next === undefined) return ok(kvs.length === 0 ? null : waited ? header : place.header)
    const problem = await untilDeleted(edge, next, (header?.revision ?? 0) + 1, call)
    if (problem !== null) return { ok: false, error: problem }
  }
}

/** While it waits a call is not counted as under way: it costs a watch, and has a bound of its own. */
async function untilDeleted(
  edge: Edge,
  key: Uint8Array,
  from: Revision,
  call: Caller,
): Promise<KvError | null> {
  const { state } = edge
  if (state.waiting >= LIMITS.waitingCallsMax) return refuse('tooManyRequests').error
  const watch = watchKeys(edge, { range: pointRange(key), from, noPut: true }, call.signal)
  state.waiting++
  state.pending--
  const seen = await watch.next()
  state.pending++
  state.waiting--
  watch.close()
  return seen.ok ? null : seen.error
}
