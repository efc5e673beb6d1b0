import { compare, op, type Keyspace } from '@kvorum/client'
import type { RegisterOp, RegisterResult } from '@kvorum/sim'
import { checkRegister } from '../check/register.js'
import { inShard } from './keys.js'
import { Rounds, type Round } from './rounds.js'
import { Workers } from './workers.js'
import type { StartWorkload } from './workload.js'

type Register = Round<RegisterOp, RegisterResult>

const keyOf = ({ number }: Register): string => inShard(number, `register/${number}`)

/** Reads, writes and compare-and-swaps of one key must be linearizable. */
export const startRegister: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const rounds = new Rounds<RegisterOp, RegisterResult>()
  let values = 0
  let writes = 0
  // Readers have loops of their own: a member that is cut off blocks its writer.
  workers.repeat(async db => void (await read(db, rounds.current())))
  workers.repeat(async db => {
    const register = rounds.current()
    if (random.chance(0.5)) return swap(db, register, await read(db, register), values++)
    await write(db, register, values++)
    writes++
  })
  return {
    progress: () => writes,
    close: () => workers.close(),
    async check() {
      await workers.stop()
      for (const register of rounds.all) await read(workers.reader, register)
      return rounds.findings(checkRegister)
    },
  }
}

async function read(db: Keyspace, register: Register): Promise<number | null> {
  const key = keyOf(register)
  const result = await register.record({ kind: 'read', key }, async () => {
    const entry = await db.get(key)
    return { kind: 'read', value: entry === null ? null : Number(entry.text()) }
  })
  return result?.kind === 'read' ? result.value : null
}

async function write(db: Keyspace, register: Register, value: number): Promise<void> {
  const key = keyOf(register)
  await register.record({ kind: 'write', key, value }, async () => {
    await db.put(key, String(value))
    return { kind: 'write' }
  })
}

async function swap(db: Keyspace, register: Register, from: number | null, to: number): Promise<void> {
  const key = keyOf(register)
  await register.record({ kind: 'cas', key, from, to }, async () => {
    const { succeeded } = await db.txn({
      compares: [from === null ? compare.missing(key) : compare.value(key, '=', String(from))],
      success: [op.put(key, String(to))],
    })
    return { kind: 'cas', swapped: succeeded }
  })
}
