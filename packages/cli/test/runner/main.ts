import { parseArgs } from 'node:util'
import { inBatches } from './batches.js'
import type { FileResult, Totals } from './report.js'
import { argumentsFor, runFiles } from './runFiles.js'

/**
 * Runs files of tap tests, a few at a time, and prints a line for each and all output of those that fail. `tap run` loads every
 * module through hooks for mocks and coverage, which adds seconds to each of some hundred files.
 */
const { values, positionals } = parseArgs({
  options: { jobs: { type: 'string', default: '2' } },
  allowPositionals: true,
})

/** A file is begun when it is named first. The longest are named first, so that none of them runs alone at the end. */
const waiting = inBatches([...new Set(positionals)])
const failures: string[] = []
const totals: Totals = { total: 0, pass: 0, fail: 0, skip: 0 }

function report({ file, ok, seconds, counts, output }: FileResult): void {
  for (const name of ['total', 'pass', 'fail', 'skip'] as const) totals[name] += counts[name]
  const skipped = counts.skip === 0 ? '' : `, ${counts.skip} skipped`
  if (!ok) console.log(output.replace(/^/gm, '    '))
  console.log(`${ok ? 'ok' : 'not ok'} - ${file} # ${counts.total} checks${skipped}, ${seconds.toFixed(1)} s`)
}

async function work(): Promise<void> {
  for (let files = waiting.shift(); files !== undefined; files = waiting.shift()) {
    const results = await runFiles(files)
    results.forEach(report)
    const failed = results.filter(result => !result.ok)
    failures.push(...failed.map(({ file }) => `# Failed. To run it again: node ${file}`))
    if (failed.length > 0 && files.length > 1)
      failures.push(`# With the files that shared the process: node ${argumentsFor(files).join(' ')}`)
  }
}

await Promise.all(Array.from({ length: Number(values.jobs) }, work))
for (const line of failures) console.log(line)
console.log(`# { total: ${totals.total}, pass: ${totals.pass}, fail: ${totals.fail}, skip: ${totals.skip} }`)
process.exitCode = failures.length === 0 && totals.total > 0 ? 0 : 1
