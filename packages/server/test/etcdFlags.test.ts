import t from 'tap'
import { FLAG_NAMES } from '@kvorum/server'
import { flagNamed } from '#src/config/names.js'
import { load, refusal, run } from './configuration.js'

/** Every flag that a release from 3.4 to 3.7 takes. */
const NAMES = `
advertise-client-urls auth-token auth-token-ttl auto-compaction-mode auto-compaction-retention auto-tls
backend-batch-interval backend-batch-limit backend-bbolt-freelist-type bcrypt-cost
bootstrap-defrag-threshold-megabytes cert-file cipher-suites client-cert-allowed-hostname client-cert-auth
client-cert-file client-crl-file client-key-file cluster-active-size cluster-remove-delay
cluster-sync-interval compact-hash-check-time compaction-batch-limit compaction-sleep-interval config
config-file corrupt-check-time cors data-dir debug disable-log-sampling discovery discovery-cacert
discovery-cert discovery-dial-timeout discovery-endpoints discovery-fallback
discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time
discovery-keepalive-timeout discovery-key discovery-password discovery-proxy discovery-request-timeout
discovery-srv discovery-srv-name discovery-token discovery-user distributed-tracing-address
distributed-tracing-instance-id distributed-tracing-sampling-rate distributed-tracing-service-name
downgrade-check-time election-timeout enable-distributed-tracing enable-grpc-gateway enable-log-rotation
enable-pprof enable-v2 experimental-backend-bbolt-freelist-type
experimental-bootstrap-defrag-threshold-megabytes experimental-compact-hash-check-enabled
experimental-compact-hash-check-time experimental-compaction-batch-limit
experimental-compaction-sleep-interval experimental-corrupt-check-time
experimental-distributed-tracing-address experimental-distributed-tracing-instance-id
experimental-distributed-tracing-sampling-rate experimental-distributed-tracing-service-name
experimental-downgrade-check-time experimental-enable-distributed-tracing
experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist experimental-enable-v2v3
experimental-initial-corrupt-check experimental-max-learners experimental-memory-mlock
experimental-peer-skip-client-san-verification experimental-set-member-localaddr
experimental-snapshot-catchup-entries experimental-stop-grpc-service-on-defrag
experimental-txn-mode-write-with-shared-buffer experimental-warning-apply-duration
experimental-warning-unary-request-duration experimental-watch-progress-notify-interval feature-gates
force force-new-cluster grpc-keepalive-interval grpc-keepalive-min-time grpc-keepalive-timeout
heartbeat-interval host-whitelist initial-advertise-peer-urls initial-cluster initial-cluster-state
initial-cluster-token initial-election-tick-advance key-file listen-client-http-urls listen-client-urls
listen-metrics-urls listen-peer-urls log-format log-level log-output log-outputs log-package-levels
log-rotation-config-json logger max-concurrent-streams max-learners max-request-bytes max-result-buffer
max-retry-attempts max-snapshots max-txn-ops max-wals memory-mlock metrics name peer-auto-tls
peer-cert-allowed-cn peer-cert-allowed-hostname peer-cert-file peer-client-cert-auth peer-client-cert-file
peer-client-key-file peer-crl-file peer-election-timeout peer-heartbeat-interval peer-key-file
peer-skip-client-san-verification peer-trusted-ca-file pre-vote proxy proxy-dial-timeout
proxy-failure-wait proxy-read-timeout proxy-refresh-interval proxy-write-timeout quota-backend-bytes
raft-read-timeout raft-write-timeout retry-interval self-signed-cert-validity snapshot
snapshot-catchup-entries snapshot-count socket-reuse-address socket-reuse-port strict-reconfig-check
tls-max-version tls-min-version trusted-ca-file unsafe-no-fsync v v2-deprecation vv wal-dir
warning-apply-duration warning-unary-request-duration watch-progress-notify-interval
`
  .trim()
  .split(/\s+/)

t.test('every flag of etcd 3.4 to 3.7 is known', async t => {
  t.strictSame(
    NAMES.filter(name => flagNamed(name) === null),
    [],
  )
})

t.test('what etcd takes and this server does not do: a warning, where it asks for something', async t => {
  const cases: [string, RegExp | null][] = [
    ['--max-wals=9', /^--max-wals has no effect: old files are removed when they are no longer needed\.$/],
    ['--max-wals=5', null],
    ['--enable-v2', /^--enable-v2 has no effect: the v2 API is not part of this server\.$/],
    ['--enable-v2=false', null],
    ['--experimental-enable-v2v3=/v2', /^--experimental-enable-v2v3 has no effect/],
    ['--v2-deprecation=write-only-drop-data', /^--v2-deprecation has no effect/],
    ['--v2-deprecation=not-yet', null],
    ['--proxy=off', null],
    ['--enable-pprof', /^--enable-pprof has no effect: use the profiler of Node\.js\.$/],
    ['--pre-vote=false', /^--pre-vote has no effect: pre-vote is always on/],
    [
      '--unsafe-no-fsync',
      /^--unsafe-no-fsync has no effect: a write is always on disk before it is acknowledged\.$/,
    ],
    ['--memory-mlock', /^--experimental-memory-mlock has no effect/],
    ['--socket-reuse-port', /^--socket-reuse-port has no effect/],
    ['--enable-grpc-gateway=false', /^--enable-grpc-gateway has no effect/],
    ['--enable-grpc-gateway', null],
    ['--snapshot', /^--snapshot has no effect: etcd has removed it, too\.$/],
  ]
  for (const [flag, warning] of cases) t.match(run([flag]).warnings, warning === null ? [] : [warning], flag)
  for (const [flag, warning] of cases) t.equal(run([flag]).warnings.length, warning === null ? 0 : 1, flag)
})

t.test('what nobody should believe to be done is refused', async t => {
  t.match(refusal(['--proxy=readonly']), /^--proxy is refused: this server cannot run as a proxy/)
  t.match(refusal(['--force-new-cluster']), /^--force-new-cluster is refused: kvorum snapshot restore/)
  t.match(
    refusal(['--discovery=https://x/y']),
    /^--discovery is refused: use --discovery-endpoints, or --init/,
  )
})

t.test('a flag under each of its names, but not under two', async t => {
  t.equal(run(['--experimental-warning-unary-request-duration=1s']).config.slowRequestMs, 1000)
  t.equal(run(['--warning-apply-duration=2s']).config.slowApplyMs, 2000)
  const environment = { ETCD_EXPERIMENTAL_WARNING_UNARY_REQUEST_DURATION: '2s' }
  t.equal(run([], { environment }).config.slowRequestMs, 2000)
  const two = /^--corrupt-check-time and --experimental-corrupt-check-time are the same setting/
  t.match(refusal(['--corrupt-check-time=1h', '--experimental-corrupt-check-time=1h']), two)
  t.match(
    refusal([], { environment: { ETCD_MAX_LEARNERS: '1', ETCD_EXPERIMENTAL_MAX_LEARNERS: '1' } }),
    /^ETCD_MAX_LEARNERS and ETCD_EXPERIMENTAL_MAX_LEARNERS are the same setting/,
  )
})

t.test('the number of learners', async t => {
  const learners = (argv: string[], environment = {}): number => run(argv, { environment }).config.maxLearners
  t.equal(learners([]), 1)
  t.equal(learners(['--max-learners=2']), 2)
  t.equal(learners(['--experimental-max-learners=3']), 3)
  t.equal(learners([], { ETCD_EXPERIMENTAL_MAX_LEARNERS: '4' }), 4)
  t.equal(learners(['--max-learners=0']), 0, 'none')
  t.match(run(['--max-learners=5000']), {
    config: { maxLearners: 1000 },
    warnings: ['--max-learners is lowered from 5000 to the maximum of 1000.'],
  })
  t.match(refusal(['--max-learners=-1']), /^--max-learners must be a whole number from 0 to 1000/)
})

t.test('feature gates', async t => {
  const checks = (...argv: string[]) => run(argv).config.maintenance.corruptCheck
  const [on, off] = [{ atStart: true }, { atStart: false }]
  t.match(checks('--feature-gates=InitialCorruptCheck=true'), { ...on, afterCompactionMs: 0 })
  t.match(checks('--feature-gates', ' CompactHashCheck = true, '), { ...off, afterCompactionMs: 60_000 })
  t.match(checks('--feature-gates=AllAlpha=true,InitialCorruptCheck=false'), {
    ...off,
    afterCompactionMs: 60_000,
  })
  const environment = { ETCD_FEATURE_GATES: 'InitialCorruptCheck=true' }
  t.match(run([], { environment }).config.maintenance.corruptCheck, on)
  const files = { 'c.yml': 'feature-gates: InitialCorruptCheck=true,LeaseCheckpoint=true' }
  t.match(run(['--config-file=c.yml'], { files }), {
    config: { maintenance: { corruptCheck: on } },
    warnings: ['--feature-gates has no effect for LeaseCheckpoint: this server does not support them.'],
  })
  t.equal(
    refusal(['--feature-gates=InitialCoruptCheck=true']),
    '--feature-gates has an unrecognized feature gate: InitialCoruptCheck.',
  )
  t.match(refusal(['--feature-gates=LeaseCheckpoint']), /must set LeaseCheckpoint to true or false/)
  t.match(
    refusal(['--feature-gates=InitialCorruptCheck=true', '--experimental-initial-corrupt-check']),
    /^--experimental-initial-corrupt-check and --feature-gates=InitialCorruptCheck are the same setting/,
  )
  t.match(
    load(['--feature-gates=InitialCorruptCheck=true', '--experimental-compact-hash-check-enabled']),
    { kind: 'run', config: { maintenance: { corruptCheck: { atStart: true, afterCompactionMs: 60_000 } } } },
    'a gate and the flag of another one',
  )
})

t.test('bounds that etcd has not, or has elsewhere', async t => {
  t.match(run(['--max-request-bytes=33554432']), {
    config: { maxRequestBytes: 16 * 1024 ** 2 },
    warnings: ['--max-request-bytes is lowered from 33554432 to the maximum of 16777216.'],
  })
  t.equal(run(['--snapshot-count=0']).config.snapshotCount, 100_000, "0 is etcd 3.5's default")
  t.equal(run(['--watch-progress-notify-interval=0s']).config.watchProgressMs, 600_000)
  t.match(run(['--watch-progress-notify-interval=50ms']), {
    config: { watchProgressMs: 100 },
    warnings: ['--watch-progress-notify-interval is 100ms instead of 50ms, as in etcd.'],
  })
  t.match(run(['--auth-token-ttl=0', '--max-concurrent-streams=0']).config, {
    tokens: { ttlMs: 300_000 },
    maxConcurrentStreams: 10_000,
  })
  t.equal(run(['--grpc-keepalive-timeout=0s']).config.keepaliveIntervalMs, 0, 'nobody is asked')
})

t.test('values as people and tools write them', async t => {
  const environment = {
    ETCD_NAME: '"node-1"',
    ETCD_DATA_DIR: "'/var/lib/etcd'\r",
    ETCD_LISTEN_CLIENT_URLS: ' "http://127.0.0.1:1,http://[::1]:1," ',
    ETCD_INITIAL_CLUSTER_STATE: 'NEW',
    ETCD_CLIENT_CERT_AUTH: 'False',
    ETCD_TRUSTED_CA_FILE: '""',
    ETCD_HEARTBEAT_INTERVAL: '250 ',
    ETCD_ELECTION_TIMEOUT: '2_500',
  }
  const { config, warnings } = run([], { environment })
  t.match(config, { name: 'node-1', dataDir: '/var/lib/etcd', heartbeatMs: 250, electionTimeoutMs: 2500 })
  t.equal(config.listenClient.length, 2)
  t.strictSame(warnings, [])
  const token = run([], { environment: { ETCD_INITIAL_CLUSTER_TOKEN: '"t"' } }).config.initialClusterToken
  t.equal(token, '"t"', 'the ids of a cluster come of it')
})

t.test('empty values of scripts whose variables are not set', async t => {
  const names = [
    'auto-compaction-mode',
    'auto-compaction-retention',
    'auth-token',
    'log-level',
    'log-outputs',
  ]
  const more = [
    'log-rotation-config-json',
    'feature-gates',
    'wal-dir',
    'discovery',
    'initial-cluster',
    'cors',
  ]
  const { config, warnings } = run([...names, ...more].map(name => `--${name}=`))
  t.strictSame({ config, warnings }, { config: run([]).config, warnings: [] })
})

t.test('the nearest name is told', async t => {
  t.equal(refusal(['--datadir=/x']), 'Unknown flag --datadir; see --help. Did you mean --data-dir?')
  t.match(refusal(['--listen-clients-url=x']), /Did you mean --listen-client-urls\?$/)
  t.strictSame(run([], { environment: { ETCD_DATADIR: '/x', ETCD_ROOT_PASSWORD: 'x' } }).warnings, [
    'The environment variable ETCD_DATADIR is unknown and has no effect. Did you mean ETCD_DATA_DIR?',
    'The environment variable ETCD_ROOT_PASSWORD is unknown and has no effect.',
  ])
  for (const name of FLAG_NAMES) t.equal(flagNamed(name), name)
})
