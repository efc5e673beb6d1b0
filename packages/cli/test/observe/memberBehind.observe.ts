import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stringify } from 'yaml'
import { RULES } from './prometheus.js'

/** Members are scraped at different moments, so the revisions of a busy cluster always differ. */

const SECONDS = 360
const WRITES_PER_SECOND = 5_000

interface Member {
  readonly scrapedAt: number
  readonly revisionAt: (second: number) => number
  readonly keys: number
}

const current = (second: number): number => second * WRITES_PER_SECOND

const membersOf = (interval: number): Readonly<Record<string, Member>> => ({
  early: { scrapedAt: 0, revisionAt: current, keys: 10 },
  late: { scrapedAt: interval - 1, revisionAt: current, keys: 10 },
  withoutTheBusyShard: { scrapedAt: 1, revisionAt: () => 1, keys: NaN },
  stuck: { scrapedAt: 2, revisionAt: second => current(Math.min(second, 60)), keys: 10 },
})

function seriesOf(interval: number): unknown[] {
  return Object.entries(membersOf(interval)).flatMap(([instance, { scrapedAt, revisionAt, keys }]) =>
    Object.entries({ current_revision: revisionAt, keys_total: () => keys }).map(([name, valueAt]) => ({
      series: `etcd_debugging_mvcc_${name}{job="kvorum", instance="${instance}"}`,
      values: Array.from({ length: SECONDS }, (_, second) =>
        second % interval === scrapedAt ? String(valueAt(second)) : '_',
      ).join(' '),
    })),
  )
}

for (const interval of [10, 60])
  t.test(`only a member that is stuck counts as behind, with a scrape every ${interval} s`, async t => {
    const file = join(t.testdir(), 'test.yml')
    const expectation = {
      expr: `count by (instance) (count_over_time(ALERTS{alertname="KvorumMemberBehind"}[${SECONDS}s]))`,
      eval_time: `${SECONDS - 1}s`,
      // It has been pending, and then firing.
      exp_samples: [{ labels: '{instance="stuck"}', value: 2 }],
    }
    const test = { interval: '1s', input_series: seriesOf(interval), promql_expr_test: [expectation] }
    writeFileSync(file, stringify({ rule_files: [RULES], evaluation_interval: '1s', tests: [test] }))
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
    t.equal(status, 0, stdout + stderr)
  })
