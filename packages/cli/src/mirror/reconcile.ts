import { compareBytes, utf8 } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { RequestedRange } from '../keyRange.js'
import { pagesOf } from '../pages.js'
import { POSITIONS } from './position.js'

type Op = Init<pb.RequestOp>

const OWN = utf8(POSITIONS)

export interface Side {
  readonly connection: Connection
  readonly range: RequestedRange
}

/** What has to be done to a destination so that it has the keys of the source as they were at `revision`, in their order. */
export async function* differences(
  source: Side,
  destination: Side,
  target: (key: Uint8Array) => Uint8Array,
  revision: number,
): AsyncGenerator<Op, void, undefined> {
  const wanted = pairsOf(source, revision, key => isCopied(target(key)))
  const there = pairsOf(destination, 0, key => !isPosition(key))
  let [want, has] = await Promise.all([wanted.next(), there.next()])
  while (want.done !== true || has.done !== true) {
    const order =
      want.done === true ? 1 : has.done === true ? -1 : compareBytes(target(want.value.key), has.value.key)
    if (
      want.done !== true &&
      (order < 0 || (order === 0 && compareBytes(want.value.value, has.value!.value) !== 0))
    )
      yield { request_put: { key: target(want.value.key), value: want.value.value } }
    else if (order > 0) yield { request_delete_range: { key: has.value!.key } }
    if (order <= 0) want = await wanted.next()
    if (order >= 0) has = await there.next()
  }
}

/** Positions are the destination's own: they are neither copied nor deleted. */
const isPosition = (key: Uint8Array): boolean => compareBytes(key.subarray(0, OWN.length), OWN) === 0

/** Whether the mirror writes this key of the destination. No cluster accepts an empty key. */
export const isCopied = (target: Uint8Array): boolean => target.length > 0 && !isPosition(target)

/** `revision` 0: as it is at the first page. */
async function* pairsOf(
  { connection, range }: Side,
  revision: number,
  isWanted: (key: Uint8Array) => boolean,
): AsyncGenerator<pb.KeyValue, void, undefined> {
  for await (const page of pagesOf(connection, range, revision, { counts: false }))
    yield* page.kvs.filter(kv => isWanted(kv.key))
}
