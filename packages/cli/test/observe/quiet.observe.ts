import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { stringify } from 'yaml'
import { RULES } from './prometheus.js'

/** Alerts fire for what they describe, and not for ordinary events that look similar. */

/** `series`: a value for each minute. `samples`: the value of `expr` after half an hour, by its labels. */
function evaluates(
  t: Test,
  series: Record<string, string>,
  expr: string,
  samples: Record<string, number>,
): void {
  const file = join(t.testdir(), 'test.yml')
  const exp_samples = Object.entries(samples).map(([labels, value]) => ({ labels, value }))
  const test = {
    interval: '1m',
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: [{ expr, eval_time: '30m', exp_samples }],
  }
  writeFileSync(file, stringify({ rule_files: [RULES], evaluation_interval: '1m', tests: [test] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.equal(status, 0, stdout + stderr)
}

/** The alerts that have fired at any time. */
const FIRED = 'max by (alertname, instance, Remote) (max_over_time(ALERTS{alertstate="firing"}[30m]))'

t.test('the writes that one failover interrupts are no alert', async t =>
  evaluates(
    t,
    {
      'etcd_server_proposals_failed_total{job="kvorum", instance="once"}': '0x10 200x20',
      'etcd_server_proposals_failed_total{job="kvorum", instance="rarely"}': '0+0.4x30',
      'etcd_server_proposals_failed_total{job="kvorum", instance="always"}': '0+1x30',
    },
    FIRED,
    { '{alertname="KvorumFailedWrites", instance="always"}': 1 },
  ),
)

/** Whether the members a and b are connected to c. They are connected to each other. */
const linksToC = (a: number, b: number): Record<string, string> => ({
  'etcd_network_active_peers{job="kvorum", instance="a", Remote="b"}': '1x30',
  'etcd_network_active_peers{job="kvorum", instance="b", Remote="a"}': '1x30',
  'etcd_network_active_peers{job="kvorum", instance="a", Remote="c"}': `${a}x30`,
  'etcd_network_active_peers{job="kvorum", instance="b", Remote="c"}': `${b}x30`,
})

t.test('a link is broken if another member can reach its end', async t =>
  evaluates(t, linksToC(0, 1), FIRED, { '{alertname="KvorumLinkBroken", instance="a", Remote="c"}': 1 }),
)

t.test('a member that is down has one alert', async t =>
  evaluates(t, { ...linksToC(0, 0), 'up{job="kvorum", instance="c"}': '0x30' }, FIRED, {
    '{alertname="KvorumMemberDown", instance="c"}': 1,
  }),
)

t.test('so has one that is no longer scraped', async t =>
  evaluates(t, linksToC(0, 0), FIRED, { '{alertname="KvorumMemberUnreachable", Remote="c"}': 1 }),
)

t.test('and one that is cut off from all others', async t => {
  const fromC = (to: string) => ({
    [`etcd_network_active_peers{job="kvorum", instance="c", Remote="${to}"}`]: '0x30',
  })
  evaluates(t, { ...linksToC(0, 0), ...fromC('a'), ...fromC('b') }, FIRED, {
    '{alertname="KvorumMemberUnreachable", Remote="c"}': 1,
  })
})

t.test('a certificate that cannot be used is an alert until it is fixed', async t =>
  evaluates(
    t,
    {
      'kvorum_tls_reload_failures_total{job="kvorum", instance="fixed"}': '0 1x30',
      'kvorum_tls_reload_failing{job="kvorum", instance="fixed"}': '0 1 0x30',
      'kvorum_tls_reload_failures_total{job="kvorum", instance="broken"}': '1x30',
      'kvorum_tls_reload_failing{job="kvorum", instance="broken"}': '1x30',
    },
    FIRED,
    { '{alertname="KvorumCertificateNotReplaced", instance="broken"}': 1 },
  ),
)

function queryOf(title: string): string {
  const { panels } = JSON.parse(readFileSync(join(dirname(RULES), 'grafana/dashboard.json'), 'utf8')) as {
    readonly panels: readonly { readonly title: string; readonly targets: readonly { expr: string }[] }[]
  }
  const { expr } = panels.find(panel => panel.title.startsWith(title))!.targets[0]!
  return expr.replaceAll('$job', 'kvorum').replaceAll('$__rate_interval', '4m')
}

t.test('the dashboard does not show a member as behind because it was scraped earlier', async t => {
  const member = (instance: string, revisions: string): Record<string, string> => ({
    [`etcd_debugging_mvcc_current_revision{job="kvorum", instance="${instance}"}`]: revisions,
    [`etcd_debugging_mvcc_keys_total{job="kvorum", instance="${instance}"}`]: '1x30',
  })
  const series = {
    ...member('early', '0+600x30'),
    ...member('late', '300+600x30'),
    ...member('stuck', '300x30'),
  }
  evaluates(t, series, `sum by (instance) (${queryOf('Revisions')})`, {
    '{instance="early"}': 0,
    '{instance="late"}': 0,
    '{instance="stuck"}': 29 * 600,
  })
})

t.test('the dashboard does not show waiting for a lock as latency', async t => {
  const bucket = (method: string, le: string): string =>
    `kvorum_request_duration_seconds_bucket{job="kvorum", instance="a", grpc_method="${method}", le="${le}"}`
  const series = {
    ...{ [bucket('Put', '1')]: '0+9x30', [bucket('Put', '+Inf')]: '0+9x30' },
    ...{ [bucket('Lock', '1')]: '0x30', [bucket('Lock', '+Inf')]: '0+1x30' },
  }
  evaluates(t, series, `${queryOf('Requests, slowest')} < bool 1`, { '{instance="a"}': 1 })
})
