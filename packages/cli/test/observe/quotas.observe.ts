import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stringify } from 'yaml'
import { RULES } from './prometheus.js'

/** What two members say of one quota, minute by minute. */
const told = (name: string, unit: string, ...values: readonly string[]) =>
  values.map((each, at) => ({
    series: `${name}{job="kvorum", instance="n${at}", quota="prefix:/logs/", unit="${unit}"}`,
    values: each,
  }))

t.test('a quota that is nearly full has one alert, however many members tell of it', async t => {
  const labels = { severity: 'warning', job: 'kvorum', quota: 'prefix:/logs/', unit: 'bytes' }
  const summary = 'prefix:/logs/ has used 90% of its quota of bytes'
  const description = 'Delete keys there, or raise the quota in --quotas on all members.'
  const fires = { exp_labels: labels, exp_annotations: { summary, description } }
  const alertname = 'KvorumKeyQuotaNearlyFull'
  const file = join(t.testdir(), 'quotas.yml')
  writeFileSync(
    file,
    stringify({
      rule_files: [RULES],
      evaluation_interval: '1m',
      tests: [
        {
          interval: '1m',
          input_series: [
            ...told('kvorum_quota_used', 'bytes', '70 90 90 90 90', '70 89 89 89 89'),
            ...told('kvorum_quota_limit', 'bytes', '100x5', '100x5'),
            ...told('kvorum_quota_used', 'keys', '5x5', '5x5'),
            ...told('kvorum_quota_limit', 'keys', '10x5', '10x5'),
          ],
          alert_rule_test: [
            { eval_time: '1m', alertname, exp_alerts: [] },
            { eval_time: '3m', alertname, exp_alerts: [fires] },
          ],
        },
      ],
    }),
  )
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, stdout + stderr)
})
