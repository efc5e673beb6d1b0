import type { Init, pb } from '@kvorum/protocol'
import type { Channel } from './channel.js'
import { invalid, KvorumError } from './error.js'
import { METHODS } from './method.js'
import { shown, wholeNumber } from './numbers.js'
import { compare, txnRequest } from './txn.js'

/** Proof of holding a lock: a key that exists only while the lock is held, and the revision at which it was created. */
export interface Fence {
  readonly key: Uint8Array
  readonly revision: number
}

interface Write {
  readonly operation: (request: never) => Init<pb.RequestOp>
  readonly answer: (response: pb.ResponseOp) => object | null
}

const WRITES: ReadonlyMap<string, Write> = new Map([
  [
    METHODS.put.path,
    { operation: request => ({ request_put: request }), answer: ({ response_put }) => response_put },
  ],
  [
    METHODS.deleteRange.path,
    {
      operation: request => ({ request_delete_range: request }),
      answer: ({ response_delete_range }) => response_delete_range,
    },
  ],
  [
    METHODS.txn.path,
    { operation: request => ({ request_txn: request }), answer: ({ response_txn }) => response_txn },
  ],
])

/** Every write goes as a transaction that compares the holder's key first. */
export function fencedBy(channel: Channel, lock: Fence): Channel {
  if (lock?.key === undefined)
    throw invalid(`fenced needs a lock, or its { key, revision }, not ${shown(lock)}`)
  // Revision 0 would match a missing key.
  const revision = wholeNumber('the revision of a lock', lock.revision, 1)
  const held = txnRequest({ compares: [compare.create({ key: lock.key }, '=', revision)] }).compare!
  return {
    settings: channel.settings,
    closing: channel.closing,
    part: channel.part,
    fences: (channel.fences ?? 0) + 1,
    stream: (method, use) => channel.stream(method, use),
    unary: async (method, request, kind, options) => {
      const write = kind === 'write' ? WRITES.get(method.path) : undefined
      if (write === undefined) return channel.unary(method, request, kind, options)
      const txn = { compare: held, success: [write.operation(request as never)] }
      const { succeeded, responses, header } = await channel.unary(METHODS.txn, txn, kind, options)
      if (!succeeded) throw lockLost(lock)
      return { ...write.answer(responses[0]!), header } as never
    },
  }
}

const lockLost = ({ key }: Fence): KvorumError =>
  new KvorumError(
    'ERR_KV_LOCK_LOST',
    `the lock ${Buffer.from(key).toString()} is no longer held, so nothing was written: acquire it again first`,
  )
