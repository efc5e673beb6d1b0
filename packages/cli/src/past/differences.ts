import { compareBytes } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import type { RequestedRange } from '../keyRange.js'
import { pagesOf } from '../pages.js'

/** A key that is not the same at two revisions; null: it was not there. */
export interface Difference {
  readonly key: Uint8Array
  readonly before: pb.KeyValue | null
  readonly after: pb.KeyValue | null
}

type IsSame = (before: pb.KeyValue, after: pb.KeyValue) => boolean | Promise<boolean>

export const sameValue = (before: pb.KeyValue, after: pb.KeyValue): boolean =>
  compareBytes(before.value, after.value) === 0

/** In the order of the keys. A key that was written again and `isSame` is no difference. */
export async function* differences(
  connection: Connection,
  range: RequestedRange,
  from: number,
  to: number,
  isSame: IsSame,
): AsyncGenerator<Difference, void, undefined> {
  const [older, newer] = [keysOf(connection, range, from), keysOf(connection, range, to)]
  let [before, after] = [await next(older), await next(newer)]
  while (before !== null || after !== null) {
    const order = before === null ? 1 : after === null ? -1 : compareBytes(before.key, after.key)
    const { key } = (order <= 0 ? before : after)!
    const found = { key, before: order <= 0 ? before : null, after: order >= 0 ? after : null }
    if (order !== 0 || !(await isSame(before!, after!))) yield found
    if (order <= 0) before = await next(older)
    if (order >= 0) after = await next(newer)
  }
}

export async function* keysOf(
  connection: Connection,
  range: RequestedRange,
  revision: number,
): AsyncGenerator<pb.KeyValue, void, undefined> {
  for await (const page of pagesOf(connection, range, revision)) yield* page.kvs
}

export async function next(keys: AsyncGenerator<pb.KeyValue, void, undefined>): Promise<pb.KeyValue | null> {
  const { done, value } = await keys.next()
  return done === true ? null : value
}
