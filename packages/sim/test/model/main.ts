#!/usr/bin/env node
import * as placement from '@kvorum/placement'
import { parseArgs } from 'node:util'
import { CLOSED, CLOSED_FAR, CLOSED_LEASES } from '#src/model/configurations.js'
import { LARGE } from '#src/model/largeConfigurations.js'
import { explore } from '#src/model/explore.js'
import { tryCombination } from '#src/model/randomConfiguration.js'
import { PatchedRules } from './patchedRules.js'
import { revisionModel } from '#src/model/revisionModel.js'
import { VARIANTS } from './variants.js'
import { CLOSED_MERGES } from '#src/model/mergeConfigurations.js'

/**
 * `npm run model` explores the small configurations and the large ones, all of them to their end, then shows that every
 * variant with a rule missing is found. The status is 1 if a property is violated, a configuration is not closed, or
 * a variant passes.
 */
const USAGE = `Usage: npm run model -- [--only WORDS] [--states-max N] [--small] [--traces]
  --only WORDS     configurations and variants whose name contains this
  --states-max N   give up on a configuration after so many states (default 2000000)
  --small          without the large configurations
  --traces         print the shortest way to the violation of every variant
  --random N       instead: one random path through each of N random configurations
  --from SEED      the first of these (default 1)`

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string', default: '' },
      'states-max': { type: 'string', default: '2000000' },
      small: { type: 'boolean', default: false },
      traces: { type: 'boolean', default: false },
      random: { type: 'string', default: '0' },
      from: { type: 'string', default: '1' },
      help: { type: 'boolean', default: false },
    },
  })
  const statesMax = Number(values['states-max'])
  const [random, from] = [Number(values.random), Number(values.from)]
  if (values.help || ![statesMax, random, from].every(Number.isSafeInteger)) {
    console.log(USAGE)
    return values.help ? 0 : 2
  }
  if (random > 0) return tryCombinations(from, random)
  const named = ({ name }: { readonly name: string }): boolean => name.includes(values.only)
  let failed = false
  const large = values.small ? [] : LARGE
  const plans = [...CLOSED, ...CLOSED_LEASES, ...CLOSED_FAR, ...CLOSED_MERGES, ...large].filter(named)
  let closed = 0
  let allStates = 0
  for (const plan of plans) {
    const { states, steps, depth, complete, violation } = explore(revisionModel(placement, plan), statesMax)
    const verdict = violation === null ? (complete ? 'holds' : 'NOT CLOSED: too many states') : violation.what
    console.log(`${plan.name}: ${states} states, ${steps} steps, depth ${depth}: ${verdict}`)
    for (const line of violation?.trace ?? []) console.log(`    ${line}`)
    failed ||= !complete
    if (complete) closed++
    allStates += states
  }
  console.log(`model: ${closed} of ${plans.length} configurations closed, ${allStates} states`)
  const patched = new PatchedRules()
  for (const { name, patches, plan } of VARIANTS.filter(named)) {
    const { states, violation } = explore(revisionModel(await patched.with(patches), plan), statesMax)
    const verdict = violation === null ? 'NOT FOUND' : `${violation.trace.length} steps, ${violation.what}`
    console.log(`without a rule: ${name}: ${states} states: ${verdict}`)
    if (values.traces) for (const line of violation?.trace ?? []) console.log(`    ${line}`)
    failed ||= violation === null
  }
  patched.remove()
  return failed ? 1 : 0
}

function tryCombinations(from: number, count: number): number {
  for (let seed = from; seed < from + count; seed++) {
    const { plan, violation } = tryCombination(placement, seed)
    if (violation === null) continue
    console.log([`seed ${seed}: ${violation.what}`, JSON.stringify(plan), ...violation.trace].join('\n    '))
    return 1
  }
  console.log(`model: no violation on ${count} random paths`)
  return 0
}

process.exitCode = await main()
