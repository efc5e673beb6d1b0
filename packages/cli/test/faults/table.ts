import type { Outcome } from './runScenario.js'
import { WORKLOADS } from './workloads/all.js'

export type Row = readonly string[]

const NAMES = Object.keys(WORKLOADS)
const HEAD: Row = ['scenario', 'faults', ...NAMES, 'result']

export function rowOf(scenario: string, outcome: Outcome | null, passed: boolean): Row {
  const cells = NAMES.map(name => {
    const findings = outcome?.findings.get(name)
    if (findings === undefined) return '-'
    return findings.problems.length > 0 ? 'FAILED' : String(findings.checked)
  })
  return [scenario, String(outcome?.faults ?? '-'), ...cells, passed ? 'ok' : 'FAILED']
}

/** The lines of a Markdown table. */
export function tableOf(rows: readonly Row[]): string[] {
  const widths = HEAD.map((title, at) => Math.max(title.length, ...rows.map(row => row[at]!.length)))
  const pad = (cell: string, at: number): string =>
    at === 0 ? cell.padEnd(widths[at]!) : cell.padStart(widths[at]!)
  return [HEAD, widths.map(width => '-'.repeat(width)), ...rows].map(row => `| ${row.map(pad).join(' | ')} |`)
}
