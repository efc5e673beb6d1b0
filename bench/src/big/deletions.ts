import { setTimeout as sleep } from 'node:timers/promises'
import type { KvorumClient } from '@kvorum/client'
import type { Clusters } from '../clusters.js'
import { figure, markdownTable } from '../table.js'
import { clientOf, times } from './work.js'

const VALUE = 'v'.repeat(100)
const LONG = { timeoutMs: 600_000 }

/** The calls are made once per pause. Each figure is the median of a window of them. */
const PAUSE_MS = 100
const WINDOW = 9
const LATER_MS = 20_000

interface Call {
  readonly name: string
  /** Returns what is timed. */
  readonly prepare: (db: KvorumClient) => Promise<() => Promise<unknown>>
}

const CALLS: readonly Call[] = [
  { name: 'range of 10 other keys', prepare: async db => () => db.range({ prefix: 'a/' }) },
  {
    name: 'the same at an older revision',
    prepare: async db => {
      const { revision } = await db.put('z', '')
      await db.put('z', '')
      return () => db.range({ prefix: 'a/' }, { revision })
    },
  },
  {
    name: 'revoke a lease',
    prepare: async db => {
      const { id } = await db.lease(60)
      return () => db.revokeLease(id)
    },
  },
]

/** Calls that have nothing to do with many keys, before and after those are deleted and compacted. */
export async function manyDeletions(clusters: Clusters, count: number): Promise<string> {
  const db = await clientOf(await clusters.start({ system: 'ours', nodes: 3 }), 0)
  await times(10, at => db.put(`a/${at}`, VALUE))
  await times(count, at => db.put(`b/${at}`, VALUE))
  const before = await mediansOf(db)
  const { revision } = await db.delete({ prefix: 'b/' }, LONG)
  await db.compact(revision, { physical: true, ...LONG })
  const laterAt = performance.now() + LATER_MS
  const after = await mediansOf(db)
  while (performance.now() < laterAt) await mediansOf(db)
  const later = await mediansOf(db)
  await db.close()
  return markdownTable(
    [`${count} keys deleted`, 'ms before', 'right after', `${LATER_MS / 1_000} s later`],
    CALLS.map(({ name }, at) => [name, ...[before, after, later].map(ms => figure(ms[at]!))]),
  )
}

async function mediansOf(db: KvorumClient): Promise<number[]> {
  const taken = CALLS.map((): number[] => [])
  for (let round = 0; round < WINDOW; round++) {
    for (const [at, { prepare }] of CALLS.entries()) {
      const call = await prepare(db)
      const begun = performance.now()
      await call()
      taken[at]!.push(performance.now() - begun)
    }
    await sleep(PAUSE_MS)
  }
  return taken.map(ms => ms.sort((a, b) => a - b)[WINDOW >> 1]!)
}
