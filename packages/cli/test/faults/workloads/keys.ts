import { op, type Entry, type Keys, type Keyspace } from '@kvorum/client'

/** Splitting here spreads every workload over several shards. */
export const SPLIT_KEYS = ['bank/account/e', 'watch/key-4'] as const

/** One prefix in each of those three shards. */
const PREFIXES = ['a/', 'm/', 'z/'] as const

export const inEveryShard = (name: string): string[] => PREFIXES.map(prefix => prefix + name)

/** Consecutive numbers go to different shards. */
export const inShard = (number: number, name: string): string => PREFIXES[number % PREFIXES.length]! + name

/** Reads all ranges at one revision. */
export async function readTogether(db: Keyspace, ranges: readonly Keys[]): Promise<Entry[]> {
  const { results } = await db.txn({ success: ranges.map(keys => op.range(keys)) })
  return results.flatMap(result => (result.kind === 'range' ? result.entries : []))
}
