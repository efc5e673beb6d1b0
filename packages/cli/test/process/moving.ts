import { createHash } from 'node:crypto'
import type { Test } from 'tap'
import type { RawClient } from '@kvorum/client'
import { leaseId, utf8 } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import { Follower } from '../interop/program.js'
import { KVORUM } from './program.js'
import { holds } from './until.js'

type Op = Init<pb.RequestOp>

const EVERYTHING = { key: Buffer.of(0), range_end: Buffer.of(0) }

export const following = (t: Test, argv: readonly string[]): Follower =>
  new Follower(t, process.execPath, [KVORUM, 'follow', ...argv])

export const put = (client: RawClient, key: string, value = '', lease = 0n): Promise<pb.PutResponse> =>
  client.call('etcdserverpb.KV/Put', { key: utf8(key), value: utf8(value), lease: leaseId(lease) })

export const revisionOf = async (client: RawClient): Promise<number> =>
  (await client.call('etcdserverpb.KV/Range', { key: Buffer.of(0) })).header!.revision

/** Until the destination has what the source has now. */
export async function caughtUp(source: RawClient, destination: RawClient, follower: Follower): Promise<void> {
  const target = await revisionOf(source)
  await holds(`revision ${target} in the destination`, async () => {
    if (follower.status !== null) throw new Error(`the follower has ended: ${follower.text}`)
    return (await revisionOf(destination)) >= target
  })
}

/** Every event from one revision to another, with all its numbers. */
export async function eventsOf(client: RawClient, first: number, last: number): Promise<string[]> {
  const stream = await client.stream('etcdserverpb.Watch/Watch')
  stream.send({ create_request: { ...EVERYTHING, start_revision: first } })
  const lines: string[] = []
  for await (const { events, canceled, cancel_reason: reason } of stream) {
    if (canceled) throw new Error(`no history from revision ${first}: ${reason}`)
    for (const { type, kv } of events) {
      const { key, value, create_revision: created, mod_revision: revision, version, lease } = kv!
      const hash = createHash('sha256').update(value).digest('hex')
      if (revision <= last)
        lines.push([revision, type, Buffer.from(key), created, version, lease, hash].join(' '))
    }
    if ((events.at(-1)?.kv?.mod_revision ?? 0) >= last) break
  }
  return lines
}

/** Revisions that cannot be repeated with one operation for each event, or whose lease is gone by then. */
export async function awkwardWrites(client: RawClient): Promise<void> {
  const txn = (success: Op[]): Promise<unknown> => client.call('etcdserverpb.KV/Txn', { success })
  const name = (i: number, more = ''): Uint8Array => utf8(`bulk/${String(i).padStart(4, '0')}${more}`)
  const range = (from: number, to: number): Op => ({
    request_delete_range: { key: name(from), range_end: name(to) },
  })
  const grant = async (): Promise<bigint> =>
    (await client.call('etcdserverpb.Lease/LeaseGrant', { TTL: 600 })).ID
  const fill = async (from: number, leaseOf: (i: number) => bigint): Promise<unknown> =>
    txn(Array.from({ length: 128 }, (_, i) => ({ request_put: { key: name(from + i), lease: leaseOf(i) } })))

  const [scattered, emptied] = [await grant(), await grant()]
  for (let from = 0; from < 1280; from += 128) await fill(from, i => (i % 2 === 0 ? scattered : 0n))
  await client.call('etcdserverpb.Lease/LeaseRevoke', { ID: scattered })
  // Out of order, overlapping, and with a new key between two ranges that have no other key between them.
  await txn([
    range(900, 910),
    range(800, 1100),
    range(0, 300),
    range(301, 600),
    { request_put: { key: name(300, 'x') } },
  ])
  // It looks like the end of a lease, but the lease is used again.
  await fill(2000, () => emptied)
  await txn([range(2000, 3000)])
  await put(client, 'again', '', emptied)
  await put(client, 'large', 'x'.repeat(1_200_000))
  await Promise.all(
    Array.from({ length: 20 }, async (_, i) => {
      const ID = await grant()
      await put(client, `short/${i % 3}`, `${i}`, ID)
      await client.call('etcdserverpb.Lease/LeaseRevoke', { ID })
    }),
  )
}
