import type { Keyspace } from '@kvorum/client'
import { checkSet, type SetCall } from '../check/set.js'
import { inEveryShard, inShard, readTogether } from './keys.js'
import { Rounds, type Round } from './rounds.js'
import { Workers } from './workers.js'
import type { StartWorkload } from './workload.js'

type GrowingSet = Round<SetCall, readonly number[]>

/** Every element is a key that is never overwritten, so no later write can hide a lost one. */
export const startSet: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const rounds = new Rounds<SetCall, readonly number[]>()
  let elements = 0
  let added = 0
  workers.repeat(async db => {
    if (random.chance(0.2)) return read(db, rounds.current())
    await add(db, rounds.current(), elements++)
    added++
  })
  return {
    progress: () => added,
    close: () => workers.close(),
    async check() {
      await workers.stop()
      for (const set of rounds.all) await read(workers.reader, set)
      return rounds.findings(checkSet)
    },
  }
}

async function add(db: Keyspace, set: GrowingSet, element: number): Promise<void> {
  await set.record({ kind: 'add', element }, async () => {
    await db.put(inShard(element, `set/${set.number}/${element}`), String(element))
    return []
  })
}

async function read(db: Keyspace, set: GrowingSet): Promise<void> {
  const ranges = inEveryShard(`set/${set.number}/`).map(prefix => ({ prefix }))
  await set.record({ kind: 'read' }, async () =>
    (await readTogether(db, ranges)).map(entry => Number(entry.text())),
  )
}
