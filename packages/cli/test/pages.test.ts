import { KvorumError } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import t from 'tap'
import type { Connection } from '#src/connection.js'
import { keysOf } from '#src/past/differences.js'

const MiB = 1024 * 1024
const LARGE = Buffer.alloc(MiB)
const SMALL = Buffer.alloc(10)
const ALL = { key: Buffer.of(0), range_end: Buffer.of(0) }

interface Read {
  readonly isComplete: boolean
  /** The number of keys in each answer. */
  readonly pages: readonly number[]
  readonly revisions: readonly number[]
}

/** Reads these values from a server that fails with `refusal` instead of sending more than 20 MiB. */
async function read(values: readonly Buffer[], refusal: Error | null = null): Promise<Read> {
  const stored = values.map((value, i) => ({ key: Buffer.from(`${10_000 + i}`), value }))
  const [pages, revisions]: [number[], number[]] = [[], []]
  const call = async (_: string, { key, limit, revision }: pb.RangeRequest): Promise<object> => {
    const rest = stored.filter(kv => Buffer.compare(kv.key, key) >= 0)
    const kvs = rest.slice(0, limit)
    if (refusal !== null && kvs.reduce((sum, kv) => sum + kv.value.length, 0) > 20 * MiB) throw refusal
    pages.push(kvs.length)
    revisions.push(revision)
    return { header: { revision: 6 + pages.length }, kvs, more: rest.length > limit }
  }
  const found: object[] = []
  for await (const kv of keysOf({ call } as unknown as Connection, ALL, 0)) found.push(kv)
  const isComplete = found.length === stored.length && found.every((kv, i) => kv === stored[i])
  return { isComplete, pages, revisions: [...new Set(revisions)] }
}

const times = (count: number, value: Buffer): Buffer[] => Array.from({ length: count }, () => value)

t.test('large values are read a few at a time, small ones by the thousand', async t => {
  const large = await read(times(100, LARGE))
  t.ok(large.isComplete)
  t.ok(Math.max(...large.pages) <= 10)
  const small = await read([...times(20, LARGE), ...times(3000, SMALL)])
  t.ok(small.isComplete)
  t.equal(Math.max(...small.pages), 1000)
})

t.test('a page that is too large or too slow is read again with fewer keys', async t => {
  const values = [...times(2000, SMALL), ...times(100, LARGE)]
  for (const code of ['ERR_KV_RESPONSE_TOO_LARGE', 'ERR_KV_DEADLINE_EXCEEDED', 'ERR_KV_TIMEOUT'] as const)
    t.has(await read(values, new KvorumError(code, code)), { isComplete: true, revisions: [0, 7] }, code)
  await t.rejects(read(values, new KvorumError('ERR_KV_PERMISSION_DENIED', 'denied')), /denied/)
  const huge = [Buffer.alloc(21 * MiB)]
  await t.rejects(read(huge, new KvorumError('ERR_KV_RESPONSE_TOO_LARGE', 'too large')), /too large/)
})
