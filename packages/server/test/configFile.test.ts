import t from 'tap'
import { refusal, run } from './configuration.js'

/** What this file configures. */
const ofFile = (content: string | Uint8Array) => run(['--config-file=c.yml'], { files: { 'c.yml': content } })
const refusalOf = (content: string | Uint8Array): string =>
  refusal(['--config-file=c.yml'], { files: { 'c.yml': content } })

t.test('a file alone: everything else is ignored, and that is said', async t => {
  const files = {
    'c.yaml': [
      'name: n2',
      'heartbeat-interval: 50',
      'pre-vote: true',
      'listen-client-urls: [http://127.0.0.1:1, "http://[::1]:2"]',
      'data-dir: /somewhere',
    ].join('\n'),
    'empty.yaml': '# nothing\n',
    'bad.yaml': 'name: [1',
    'list.yaml': '- name',
    'unknown.yaml': 'nmae: x',
    'deep.yaml': 'name: {a: 1}',
    'wrong.yaml': 'heartbeat-interval: x',
    'tls.yaml': [
      'listen-client-urls: https://127.0.0.1:1',
      'client-transport-security:',
      '  cert-file: c.pem',
      '  key-file: c.key',
      '  client-cert-auth: true',
      '  trusted-ca-file: ca.pem',
      'peer-transport-security:',
    ].join('\n'),
    'section.yaml': 'peer-transport-security: {cert-fiel: x}',
  }
  const outcome = run(['--config-file=c.yaml', '--name=ignored'], {
    files,
    environment: { ETCD_DATA_DIR: '/x' },
  })
  t.match(outcome.config, { name: 'n2', dataDir: '/somewhere', heartbeatMs: 50 })
  t.match(outcome.config.listenClient, [
    { host: '127.0.0.1', port: 1, secure: false },
    { host: '::1', port: 2, secure: false },
  ])
  t.strictSame(outcome.warnings, ['--config-file is set, so these settings are ignored: --name, --data-dir.'])
  t.equal(run([], { files, environment: { ETCD_CONFIG_FILE: 'empty.yaml' } }).config.name, 'default')
  const refused = (name: string): string => refusal([`--config-file=${name}`], { files })
  t.match(refused('bad.yaml'), /^The configuration file bad\.yaml is not valid YAML: /)
  t.match(refused('list.yaml'), /must contain names and values/)
  t.match(refused('unknown.yaml'), /has the unknown setting "nmae"\. Did you mean "name"\?$/)
  const { clientTls, peerTls } = run(['--config-file=tls.yaml'], { files }).config
  const certificate = { kind: 'files', certFile: 'c.pem', keyFile: 'c.key' }
  t.match(clientTls, { certificate, caFile: 'ca.pem' }, 'as etcd writes it')
  t.equal(peerTls, null)
  t.match(refused('section.yaml'), /has the unknown setting "peer-transport-security\.cert-fiel"/)
  t.match(refused('deep.yaml'), /has no valid value for "name"/)
  t.match(refused('wrong.yaml'), /^--heartbeat-interval must be a whole number/)
})

t.test('a file in every encoding that editors write', async t => {
  const text = 'name: knoten-größe\r\n'
  const little = Buffer.from(`\ufeff${text}`, 'utf16le')
  for (const content of [
    text,
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    little,
    Buffer.from(little).swap16(),
  ])
    t.equal(ofFile(content).config.name, 'knoten-größe')
  t.equal(ofFile('# etcd\rname: a\r').config.name, 'a', 'lines that end as on an old Mac')
  t.equal(ofFile('name:\u00a0a').config.name, 'a', 'a space of a web page')
  t.match(ofFile('# nothing').warnings, ['The configuration file is empty: the defaults are used.'])
  t.match(refusalOf(Buffer.from(text, 'latin1')), /^The configuration file c\.yml is not UTF-8/)
})

t.test('times in a file are nanoseconds, or written as on the command line', async t => {
  const { config } = ofFile(`
grpc-keepalive-interval: 7200000000000
grpc-keepalive-timeout: "5s"
experimental-corrupt-check-time: 0
warning-apply-duration: 1h30m
watch-progress-notify-interval: 5000000000`)
  t.match(config, {
    keepaliveIntervalMs: 7_200_000,
    keepaliveTimeoutMs: 5000,
    maintenance: { corruptCheck: { everyMs: 0 } },
    slowApplyMs: 5_400_000,
    watchProgressMs: 5000,
  })
  t.match(refusal(['--grpc-keepalive-timeout=5']), /must be a duration/, 'not on the command line')
  t.match(ofFile('grpc-keepalive-timeout: 20').warnings, [
    '"grpc-keepalive-timeout: 20" is a time in nanoseconds, as in etcd; for seconds write 20s.',
  ])
})

t.test('a retention is never one of nanoseconds', async t => {
  const retention = (text: string) => ofFile(text).config.maintenance.autoCompaction
  t.strictSame(retention('auto-compaction-retention: 5'), { kind: 'periodic', retentionMs: 5 * 3_600_000 })
  t.strictSame(retention('auto-compaction-retention: "5"'), { kind: 'periodic', retentionMs: 5 * 3_600_000 })
  const ofRevisions = 'auto-compaction-mode: revision\nauto-compaction-retention: 5'
  t.strictSame(retention(ofRevisions), { kind: 'revision', keep: 5 })
})

t.test('switches, numbers and names as YAML has them', async t => {
  for (const [word, value] of [
    ['on', true],
    ['yes', true],
    ['True', true],
    ['"true"', true],
    ['off', false],
    ['NO', false],
  ] as const)
    t.equal(ofFile(`strict-reconfig-check: ${word}`).config.strictReconfigCheck, value, word)
  t.equal(ofFile('quota-backend-bytes: 8_589_934_592').config.maintenance.quotaBytes, 8_589_934_592)
  t.match(ofFile('max-concurrent-streams: 4294967295'), {
    config: { maxConcurrentStreams: 1_000_000 },
    warnings: ['--max-concurrent-streams is lowered from 4294967295 to the maximum of 1000000.'],
  })
  t.equal(ofFile('name: 007').config.name, '007', 'a name is what is written')
  t.equal(ofFile('name: no').config.name, 'no')
})

t.test('keys in any letter case, the last of two, and those without a value', async t => {
  t.equal(ofFile('Name: a').config.name, 'a')
  t.match(ofFile('name: a\nname: b'), {
    config: { name: 'b' },
    warnings: ['The configuration file contains "name" more than once; the last value is used.'],
  })
  const empty = ofFile(
    'name:\nheartbeat-interval: ~\nlisten-client-urls: ""\ncors: []\nwal-dir: null\npeer-transport-security:',
  )
  t.match(empty, { config: { name: 'default', heartbeatMs: 100, corsOrigins: ['*'] }, warnings: [] })
})

t.test('anchors and merge keys', async t => {
  const { clientTls, peerTls } = ofFile(`
listen-client-urls: https://127.0.0.1:1
listen-peer-urls: https://127.0.0.1:2
x-certificate: &certificate
  cert-file: c.pem
  key-file: c.key
  trusted-ca-file: ca.pem
client-transport-security: *certificate
peer-transport-security:
  <<: *certificate
  client-cert-auth: yes`).config
  const certificate = { certFile: 'c.pem', keyFile: 'c.key' }
  t.match(clientTls, { certificate, caFile: 'ca.pem' })
  t.match(peerTls, { certificate, caFile: 'ca.pem' })
})

t.test('an anchor that is not there', async t => {
  t.match(refusalOf('name: *nobody'), /^The configuration file c\.yml is not valid YAML: Unresolved alias/)
})

t.test('every key of the sections is known', async t => {
  const section = `
  cert-file:
  key-file:
  client-cert-file:
  client-key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
  allowed-cn:
  allowed-hostname:
  skip-client-san-verification: false`
  const { config, warnings } = ofFile(`
client-transport-security:${section}
peer-transport-security:${section}
socket-options: { reuse-port: false, reuse-address: false }
discovery-config: { endpoints: [], token: "", dial-timeout: 2000000000, secure: { insecure-transport: true } }`)
  t.match([config.clientTls, config.peerTls, warnings], [null, null, []])
  const names = ofFile(`
listen-peer-urls: https://127.0.0.1:2
peer-transport-security:
  cert-file: c
  key-file: k
  trusted-ca-file: a
  allowed-cn: [one, two]
  skip-client-san-verification: true`)
  t.match(names.config.peerTls, { caFile: 'a' })
  t.match(
    refusalOf('discovery-config: { endpoints: [http://127.0.0.1:1] }'),
    /^--discovery-endpoints needs --discovery-token/,
  )
})

t.test('a name that no release knew is refused, and the nearest one named', async t => {
  t.match(refusalOf('datadir: /x'), /has the unknown setting "datadir"\. Did you mean "data-dir"\?$/)
  t.match(refusalOf('data_dir: /x'), /Did you mean "data-dir"\?$/)
  t.match(refusalOf('client-transport-securty: {}'), /Did you mean "client-transport-security"\?$/)
  t.match(refusalOf('something-else-entirely: 1'), /unknown setting "something-else-entirely"\.$/)
  t.match(refusalOf('config-file: x'), /has the unknown setting "config-file"/, 'a file names no other')
})

t.test('two names of one setting are refused, and both named', async t => {
  t.match(
    refusalOf('experimental-corrupt-check-time: 0\ncorrupt-check-time: 0'),
    /"experimental-corrupt-check-time" and "corrupt-check-time" are the same setting/,
  )
})

t.test('a duration of 0 means the same as on the command line', async t => {
  t.match(ofFile('backup-dirs: /backups\nbackup-keep: 0').config.backups, { keepMs: 0 })
  t.strictSame(ofFile('backend-batch-interval: 0').warnings, [])
})
