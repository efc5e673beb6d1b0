import { compare, op, type Keyspace } from '@kvorum/client'
import { checkListAppend, type ListOp, type ListResult, type ListTxn } from '@kvorum/sim'
import { inEveryShard, readTogether } from './keys.js'
import { Rounds, type Round } from './rounds.js'
import { Workers } from './workers.js'
import { describeAnomaly, type StartWorkload } from './workload.js'

type Lists = Round<ListTxn, ListResult>

const keysOf = ({ number }: Lists): string[] =>
  ['x', 'y'].flatMap(name => inEveryShard(`list/${number}/${name}`))
const listOf = (text = '[]'): number[] => JSON.parse(text) as number[]

/** Transactions that read and append to up to four lists must be strictly serializable. */
export const startListAppend: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const rounds = new Rounds<ListTxn, ListResult>()
  let values = 0
  let writes = 0
  const anyOp = (key: string): ListOp =>
    random.chance(0.5) ? { kind: 'read', key } : { kind: 'append', key, value: values++ }
  workers.repeat(async db => {
    const lists = rounds.current()
    const txn = random.shuffle(keysOf(lists)).slice(0, random.int(1, 4)).map(anyOp)
    if ((await transact(db, lists, txn)) && txn.some(({ kind }) => kind === 'append')) writes++
  })
  return {
    progress: () => writes,
    close: () => workers.close(),
    async check() {
      await workers.stop()
      for (const lists of rounds.all)
        await transact(
          workers.reader,
          lists,
          keysOf(lists).map(key => ({ kind: 'read', key })),
        )
      return rounds.findings(history => checkListAppend(history).map(describeAnomaly))
    },
  }
}

/** The API has no append: this reads those lists first, and commits only if they are unchanged. False if they changed. */
async function transact(db: Keyspace, lists: Lists, txn: ListTxn): Promise<boolean> {
  const appended = txn.filter(({ kind }) => kind === 'append').map(({ key }) => key)
  const before = new Map((await readTogether(db, appended)).map(entry => [entry.name, entry]))
  const compares = appended.map(key => compare.mod(key, '=', before.get(key)?.modRevision ?? 0))
  const success = txn.map(step =>
    step.kind === 'read'
      ? op.get(step.key)
      : op.put(step.key, JSON.stringify([...listOf(before.get(step.key)?.text()), step.value])),
  )
  const seen = await lists.record(txn, async () => {
    const { succeeded, results } = await db.txn({ compares, success })
    if (!succeeded) return null
    return results.map(result => (result.kind === 'range' ? listOf(result.entries[0]?.text()) : null))
  })
  return seen !== null
}
