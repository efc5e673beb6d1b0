import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stringify } from 'yaml'
import { RULES } from './prometheus.js'

const DAY = 86_400
const NOW = 2 * DAY

const MEMBERS = {
  weekly: { last_timestamp_seconds: 1, due_timestamp_seconds: 7 * DAY, failing: 0 },
  makingItsFirst: { last_timestamp_seconds: 0, due_timestamp_seconds: NOW - 7_200, failing: 0 },
  stuck: { last_timestamp_seconds: 1, due_timestamp_seconds: 3_600, failing: 0 },
  unwritable: { last_timestamp_seconds: 0, due_timestamp_seconds: NOW - 7_200, failing: 1 },
}

t.test('only backups that are overdue or fail raise an alert', async t => {
  const file = join(t.testdir(), 'test.yml')
  const series = Object.entries(MEMBERS).flatMap(([instance, metrics]) =>
    Object.entries(metrics).map(([name, value]) => ({
      series: `kvorum_backup_${name}{job="kvorum", instance="${instance}"}`,
      values: `${value}x${NOW / 120}`,
    })),
  )
  const expectation = {
    expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
    eval_time: `${NOW}s`,
    exp_samples: [
      { labels: '{alertname="KvorumBackupOld", instance="stuck"}', value: 1 },
      { labels: '{alertname="KvorumBackupFailing", instance="unwritable"}', value: 1 },
    ],
  }
  const test = { interval: '2m', input_series: series, promql_expr_test: [expectation] }
  writeFileSync(file, stringify({ rule_files: [RULES], evaluation_interval: '10m', tests: [test] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, stdout + stderr)
})
