import { parseArgs } from 'node:util'
import { runFile, type Totals } from './runFile.js'

/**
 * Runs files of tap tests, a few at a time, and prints a line for each and all output of those that fail. `tap run` loads every
 * module through hooks for mocks and coverage, which adds seconds to each of some hundred files.
 */
const { values, positionals } = parseArgs({
  options: { jobs: { type: 'string', default: '2' } },
  allowPositionals: true,
})

/** A file is begun when it is named first. The longest are named first, so that none of them runs alone at the end. */
const waiting = [...new Set(positionals)]
const failed: string[] = []
const totals: Totals = { total: 0, pass: 0, fail: 0, skip: 0 }

async function work(): Promise<void> {
  for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
    const { ok, seconds, counts, output } = await runFile(file)
    for (const name of ['total', 'pass', 'fail', 'skip'] as const) totals[name] += counts[name]
    const skipped = counts.skip === 0 ? '' : `, ${counts.skip} skipped`
    if (!ok) {
      failed.push(file)
      console.log(output.replace(/^/gm, '    '))
    }
    console.log(
      `${ok ? 'ok' : 'not ok'} - ${file} # ${counts.total} checks${skipped}, ${seconds.toFixed(1)} s`,
    )
  }
}

await Promise.all(Array.from({ length: Number(values.jobs) }, work))
for (const file of failed) console.log(`# Failed. To run it again: node ${file}`)
console.log(`# { total: ${totals.total}, pass: ${totals.pass}, fail: ${totals.fail}, skip: ${totals.skip} }`)
process.exitCode = failed.length === 0 && totals.total > 0 ? 0 : 1
