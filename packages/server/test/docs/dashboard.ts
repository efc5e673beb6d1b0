/** `expr`: in it `JOB` stands for the chosen cluster. */
type Shown = readonly [title: string, unit: string, expr: string, legend?: string]

const rate = (metric: string, by = 'instance'): string =>
  `sum by (${by}) (rate(${metric}{JOB}[$__rate_interval]))`
const p99 = (metric: string, labels = 'JOB'): string =>
  `histogram_quantile(0.99, sum by (instance, le) (rate(${metric}_bucket{${labels}}[$__rate_interval])))`

/** In the first row. */
const NUMBERS: readonly Shown[] = [
  ['Members that answer', 'short', 'sum(up{JOB})'],
  ['Members without a leader', 'short', 'sum(etcd_server_has_leader{JOB} == bool 0)'],
  [
    'Alarms',
    'short',
    'count(max by (server_id, alarm_type) (etcd_debugging_server_alarms{JOB}) > 0) or vector(0)',
  ],
  ['Data', 'bytes', 'max(etcd_mvcc_db_total_size_in_bytes{JOB})'],
]

/** Two in a row, with a line for each member where nothing else is said. */
const CURVES: readonly Shown[] = [
  ['Requests', 'reqps', rate('grpc_server_handled_total', 'grpc_method'), '{{grpc_method}}'],
  // Locks and campaigns wait for other clients, for as long as it takes.
  [
    'Requests, slowest of a hundred',
    's',
    p99('kvorum_request_duration_seconds', 'JOB, grpc_method!~"Lock|Campaign"'),
  ],
  ['Where requests spend their time', 's', rate('kvorum_request_stage_seconds_sum', 'stage'), '{{stage}}'],
  ['Disk: write and sync', 's', p99('etcd_disk_wal_fsync_duration_seconds')],
  // Members are scraped at different moments, so each is compared with where the others were a minute ago.
  [
    'Revisions more than a minute behind',
    'short',
    'clamp_min(scalar(max(etcd_debugging_mvcc_current_revision{JOB} offset 1m))' +
      ' - etcd_debugging_mvcc_current_revision{JOB}, 0)' +
      ' and on (instance) etcd_debugging_mvcc_keys_total{JOB} >= 0',
  ],
  ['Changes of leader', 'short', 'increase(etcd_server_leader_changes_seen_total{JOB}[$__rate_interval])'],
  ['Leaderships', 'short', 'kvorum_groups_led{JOB}'],
  ['Time to reach another member', 's', p99('etcd_network_peer_round_trip_time_seconds')],
  ['CPU', 'percentunit', rate('process_cpu_seconds_total')],
  ['Event loop delay', 's', 'kvorum_event_loop_delay_seconds{JOB, quantile="0.99"}'],
  ['Memory', 'bytes', 'process_resident_memory_bytes{JOB}'],
  ['Watches', 'short', 'etcd_debugging_mvcc_watcher_total{JOB}'],
]

const DATASOURCE = { type: 'prometheus', uid: '${datasource}' }

const panel = (type: string, [title, unit, expr, legendFormat = '{{instance}}']: Shown): object => ({
  title,
  type,
  datasource: DATASOURCE,
  fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
  targets: [{ refId: 'A', datasource: DATASOURCE, expr: expr.replaceAll('JOB', 'job="$job"'), legendFormat }],
})

const PANELS = [
  ...NUMBERS.map((shown, at) => ({ ...panel('stat', shown), gridPos: { h: 4, w: 6, x: 6 * at, y: 0 } })),
  ...CURVES.map((shown, at) => ({
    ...panel('timeseries', shown),
    gridPos: { h: 8, w: 12, x: 12 * (at % 2), y: 4 + 8 * Math.floor(at / 2) },
  })),
]

/** What Grafana shows of a cluster. `npm run docs` writes it to deploy/observe/grafana/dashboard.json. */
export const dashboard = (): object => ({
  title: 'kvorum',
  uid: 'kvorum',
  schemaVersion: 38,
  refresh: '10s',
  time: { from: 'now-1h', to: 'now' },
  templating: {
    list: [
      { name: 'datasource', label: 'Source', type: 'datasource', query: 'prometheus' },
      {
        name: 'job',
        label: 'Cluster',
        type: 'query',
        datasource: DATASOURCE,
        query: 'label_values(kvorum_version, job)',
        refresh: 1,
      },
    ],
  },
  panels: PANELS.map((each, at) => ({ id: at + 1, ...each })),
})
