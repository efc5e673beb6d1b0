#!/usr/bin/env node
import { parseArgs } from 'node:util'
import { BuiltCopy } from './mutants/builtCopy.js'
import { isKilledByTest } from './mutants/directedTest.js'
import { hunt } from './mutants/hunt.js'
import type { Mutant } from './mutants/mutant.js'
import { MUTANTS } from './mutants/mutantList.js'
import { SHARD_MUTANTS } from './mutants/shardMutants.js'

const USAGE = `Checks that the simulator finds deliberate bugs. The status is 1 if one survives.

npm run mutants -- [flags]
  --id M4      only this mutant; may be repeated
  --seeds N    how many seeds to try for each (default: 200)
  --fresh      do not try the known seeds first`

/** A test that kills it does not excuse the simulator. It says that this very bug would still be noticed. */
const survival = (copy: BuiltCopy, mutant: Mutant): string =>
  isKilledByTest(copy, mutant) ? `SURVIVED the simulator, but fails packages/${mutant.test}` : 'SURVIVED'

function main(): number {
  const { values } = parseArgs({
    options: {
      id: { type: 'string', multiple: true },
      seeds: { type: 'string', default: '200' },
      fresh: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) {
    console.log(USAGE)
    return 0
  }
  const all = [...MUTANTS, ...SHARD_MUTANTS]
  const wanted = all.filter(({ id }) => values.id === undefined || values.id.includes(id))
  if (wanted.length === 0) throw new Error(`no such mutant: ${values.id?.join(' ')}`)
  const copy = new BuiltCopy()
  let survivors = 0
  try {
    for (const mutant of wanted) {
      const looked = values.fresh ? { ...mutant, seeds: [] } : mutant
      const { seedsToKill, verdict } = hunt(copy, looked, Number(values.seeds))
      if (seedsToKill === null) survivors++
      const result =
        seedsToKill === null
          ? survival(copy, mutant)
          : `killed after ${seedsToKill}: ${verdict.slice(0, 200)}`
      console.log(`${mutant.id} ${mutant.title}: ${result}`)
    }
  } finally {
    copy.remove()
  }
  console.log(`mutants: ${wanted.length} tried, ${wanted.length - survivors} killed, ${survivors} survived`)
  return survivors === 0 ? 0 : 1
}

process.exitCode = main()
