import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { utf8 } from '@kvorum/model'
import { codec } from '@kvorum/protocol'
import { FLAG_NAMES } from '@kvorum/server'
import { GLOBALS } from '#src/globals.js'
import { run } from '#src/run.js'
import { OF_SERVERS } from '#src/variables.js'
import { pair, record, type Script } from './fakes.js'

const RANGE = 'etcdserverpb.KV/Range'
const PUT = 'etcdserverpb.KV/Put'
const DELETE = 'etcdserverpb.KV/DeleteRange'
const TXN = 'etcdserverpb.KV/Txn'
const STATUS = 'etcdserverpb.Maintenance/Status'
const bytes = (text: string): Buffer => Buffer.from(utf8(text))

/** One command line: what it printed, and what it asked. */
async function play(argv: string, script: Script = {}) {
  const recorder = record(script)
  const words = argv === '' ? [] : argv.split(' ').map(word => (word === "''" ? '' : word))
  const status = await run(recorder.io, words)
  return { status, out: recorder.out(), err: recorder.err(), recorder }
}

t.test('get asks for what the flags say', async t => {
  const rows: readonly (readonly [string, object])[] = [
    ['get k', { key: bytes('k'), range_end: bytes(''), sort_order: 0, serializable: false }],
    ['get k z', { key: bytes('k'), range_end: bytes('z') }],
    ['get k --prefix', { key: bytes('k'), range_end: bytes('l') }],
    ["get '' --prefix", { key: Buffer.alloc(1), range_end: Buffer.alloc(1) }],
    ["get '' --from-key", { key: Buffer.alloc(1), range_end: Buffer.alloc(1) }],
    ['get --from-key k', { key: bytes('k'), range_end: Buffer.alloc(1) }],
    ['get k --rev 5 --limit=3', { revision: 5, limit: 3 }],
    ['get k --keys-only --count-only=true', { keys_only: true, count_only: true }],
    ['get k --sort-by MODIFY', { sort_order: 1, sort_target: 3 }],
    ['get k --order DESCEND', { sort_order: 2, sort_target: 0 }],
    ['get k --sort-by value --order descend', { sort_order: 2, sort_target: 4 }],
    ['get k --consistency=s', { serializable: true }],
    ['get k --max-age=1m30s', { serializable: false, max_age_ms: 90_000 }],
    ['get k --consistency=s --max-age 500ms', { serializable: false, max_age_ms: 500 }],
    ['get k --min-mod-rev 2 --max-mod-rev 3', { min_mod_revision: 2, max_mod_revision: 3 }],
    ['get k --min-create-rev 4 --max-create-rev 5', { min_create_revision: 4, max_create_revision: 5 }],
  ]
  for (const [argv, request] of rows) {
    const { status, recorder } = await play(argv)
    t.equal(status, 0, argv)
    t.match(recorder.calls, [{ name: RANGE, request }], argv)
    t.equal(recorder.closed(), 1, 'the connection is closed')
  }
})

t.test('get prints pairs as raw bytes, fields or JSON', async t => {
  const answers = { [RANGE]: { kvs: [pair('k', 'v'), pair('k2', '', { lease: '-1' })], count: '2' } }
  const outputs: readonly (readonly [string, string])[] = [
    ['get k --prefix', 'k\nv\nk2\n\n'],
    ['get k --prefix --keys-only', 'k\n\nk2\n\n'],
    ['get k --prefix --print-value-only', 'v\n\n'],
    ['get k --prefix --count-only', '2\n'],
    ['get k --prefix --hex', '\\x6b\n\\x76\n\\x6b\\x32\n\n'],
    [
      'get k --prefix -w json',
      '{"header":{"cluster_id":18446744073709551615,"member_id":10,"revision":7,"raft_term":2},' +
        '"kvs":[{"key":"aw==","create_revision":2,"mod_revision":3,"version":1,"value":"dg=="},' +
        '{"key":"azI=","create_revision":2,"mod_revision":3,"version":1,"lease":-1}],"count":2}\n',
    ],
  ]
  for (const [argv, out] of outputs) t.equal((await play(argv, { answers })).out, out, argv)
  const { out } = await play('get k --write-out=fields', {
    answers: { [RANGE]: { kvs: [pair('k', '"\n')] } },
  })
  t.equal(
    out,
    [
      '"ClusterID" : 18446744073709551615',
      '"MemberID" : 10',
      '"Revision" : 7',
      '"RaftTerm" : 2',
      '"Key" : "k"',
      '"CreateRevision" : 2',
      '"ModRevision" : 3',
      '"Version" : 1',
      '"Value" : "\\"\\n"',
      '"Lease" : 0',
      '"More" : false',
      '"Count" : 0',
      '',
    ].join('\n'),
  )
})

t.test('put takes its value from the command line or from standard input', async t => {
  const given = await play('put k v --prev-kv --lease 1f', {
    answers: { [PUT]: { prev_kv: pair('k', 'old') } },
  })
  t.match(given.recorder.calls, [{ name: PUT, request: { key: bytes('k'), value: bytes('v'), lease: 31n } }])
  t.equal(given.out, 'OK\nk\nold\n')
  const piped = await play('put k', { input: 'from\nstdin' })
  t.match(piped.recorder.calls, [{ request: { value: bytes('from\nstdin') } }])
  const kept = await play('put k --ignore-value', { input: 'never read' })
  t.match(kept.recorder.calls, [{ request: { value: new Uint8Array(0), ignore_value: true } }])
  const nothing = await play('put k')
  t.match(nothing, { status: 128, err: /nothing on standard input. The key was not changed/ })
  t.same(nothing.recorder.calls, [])
  t.match((await play("put k ''")).recorder.calls, [{ request: { value: bytes('') } }], 'empty on purpose')
  t.match((await play('put k', { input: '' })).recorder.calls, [{ request: { value: bytes('') } }], 'a file')
  const dashed = await play('put k -- -v')
  t.match(dashed.recorder.calls, [{ request: { key: bytes('k'), value: bytes('-v') } }])
  t.match(
    (await play('put k v -w fields', { answers: { [PUT]: { prev_kv: pair('k', 'x') } } })).out,
    '"PrevValue" : "x"',
  )
})

t.test('del prints how many, and what was there if asked', async t => {
  const answers = { [DELETE]: { deleted: '2', prev_kvs: [pair('a', '1'), pair('b', '2')] } }
  const { out, recorder } = await play('del a --prefix --prev-kv', { answers })
  t.equal(out, '2\na\n1\nb\n2\n')
  t.match(recorder.calls, [{ name: DELETE, request: { range_end: bytes('b'), prev_kv: true } }])
  t.match((await play('del a -w fields', { answers })).out, '"Deleted" : 2')
})

t.test('watch prints events, and fails when the server cancels it', async t => {
  const watch = [
    { events: [{ kv: pair('k', 'v') }, { type: 'DELETE', kv: pair('k', ''), prev_kv: pair('k', 'v') }] },
    {},
    { canceled: true, compact_revision: '9' },
  ]
  const { status, out, err, recorder } = await play('watch k --prefix --rev 4 --prev-kv --progress-notify', {
    watch,
  })
  t.equal(out, 'PUT\nk\nv\nDELETE\nk\nv\nk\n\nprogress notify: 7\n')
  t.equal(status, 5)
  t.equal(err, 'Error: the server canceled the watch: the history before revision 9 has been compacted')
  t.match(recorder.calls, [{ request: { start_revision: 4, prev_kv: true, progress_notify: true } }])
  const json = await play('watch k -w json', { watch: watch.slice(0, 1) })
  t.match(
    json.out,
    /^\{"Header":\{.*\},"Events":\[\{"kv":.*"type":1.*"CompactRevision":0,"Canceled":false,"Created":false\}\n$/,
  )
  const refused = await play('watch k', { watch: [{ canceled: true, cancel_reason: 'permission denied' }] })
  t.equal(refused.err, 'Error: the server canceled the watch: permission denied')
})

t.test('leases', async t => {
  const LEASE = 'etcdserverpb.Lease'
  const id = '2204690127052314651'
  const grant = await play('lease grant 60', { answers: { [`${LEASE}/LeaseGrant`]: { ID: id, TTL: '60' } } })
  t.equal(grant.out, 'lease 1e98a1fd56c3981b granted with TTL(60s)\n')
  const revoke = await play('lease revoke 1E98a1fd56c3981b')
  t.equal(revoke.out, 'lease 1e98a1fd56c3981b revoked\n')
  t.match(revoke.recorder.calls, [{ request: { ID: BigInt(id) } }])
  const times = { ID: id, TTL: '59', grantedTTL: '60', keys: ['aw==', 'bA=='] }
  const answers = { [`${LEASE}/LeaseTimeToLive`]: times }
  t.equal(
    (await play('lease timetolive 1e98a1fd56c3981b --keys', { answers })).out,
    'lease 1e98a1fd56c3981b granted with TTL(60s), remaining(59s), attached keys([k l])\n',
  )
  t.match(
    (await play('lease timetolive 1f -w json', { answers })).out,
    `"id":${id},"ttl":59,"granted-ttl":60`,
  )
  const gone = { [`${LEASE}/LeaseTimeToLive`]: { TTL: '-1' } }
  t.equal(
    (await play('lease timetolive 1f', { answers: gone })).out,
    'lease 000000000000001f already expired\n',
  )
  const list = { [`${LEASE}/LeaseLeases`]: { leases: [{ ID: '-1' }, { ID: '1' }] } }
  t.equal(
    (await play('lease list', { answers: list })).out,
    'found 2 leases\nffffffffffffffff\n0000000000000001\n',
  )
  const keepAlive = [{ ID: '1', TTL: '5' }, { ID: '1', TTL: '5' }, { ID: '1' }]
  const once = await play('lease keep-alive 1 --once', { keepAlive })
  t.equal(once.out, 'lease 0000000000000001 keepalived with TTL(5)\n')
  t.equal(once.status, 0)
  const all = await play('lease keep-alive 1', { keepAlive })
  t.match(all, { status: 0, out: /(keepalived with TTL\(5\)\n.*){2} expired or revoked\.\n$/ })
  const late = await play('lease keep-alive 1 --once', { keepAlive: [{ ID: '1' }] })
  t.match(late, { status: 2, out: '', err: 'Error: lease 0000000000000001 expired or revoked' })
})

t.test('txn reads its script and prints each answer', async t => {
  const input = 'mod("k") > "0"\n\nput k "a b"\nget k\ndel old\n\n'
  const responses = [
    { response_put: {} },
    { response_range: { kvs: [pair('k', 'a b')] } },
    { response_delete_range: { deleted: '1' } },
  ]
  const answers = { [TXN]: { succeeded: true, responses } }
  const simple = await play('txn', { input, answers })
  t.equal(simple.out, 'SUCCESS\n\nOK\n\nk\na b\n\n1\n')
  t.match(simple.recorder.calls, [
    {
      name: TXN,
      request: {
        compare: [{ target: 2, result: 1, key: bytes('k'), mod_revision: 0 }],
        success: [
          { request_put: { key: bytes('k'), value: bytes('a b') } },
          { request_range: { key: bytes('k') } },
          { request_delete_range: { key: bytes('old') } },
        ],
        failure: [],
      },
    },
  ])
  const asked = await play('txn -i', { input })
  t.match(
    asked.out,
    /^compares:\nsuccess requests \(get, put, del\):\nfailure requests \(get, put, del\):\nFAILURE\n$/,
  )
  t.match(
    (await play('txn -w json', { input, answers })).out,
    '{"Response":{"ResponseDeleteRange":{"deleted":1}}}]}',
  )
  t.match((await play('txn -w fields', { input, answers })).out, '"Succeeded" : true')
  const wrong = await play('txn', { input: 'nonsense' })
  t.equal(wrong.status, 3)
  t.match(wrong.err, 'nonsense is not a comparison')
  t.equal(wrong.recorder.connects.length, 0, 'and nothing was sent')
})

t.test('status asks every endpoint by itself', async t => {
  const answers = {
    [STATUS]: {
      version: '3.5.0',
      dbSize: '20480',
      leader: '10',
      raftTerm: '2',
      raftIndex: '24',
      raftAppliedIndex: '23',
    },
  }
  const { out, recorder } = await play('status --endpoints a:1,b:2', { answers })
  t.equal(
    out,
    'a:1, a, 3.5.0, 20 kB, true, false, 2, 24, 23, \nb:2, a, 3.5.0, 20 kB, true, false, 2, 24, 23, \n',
  )
  t.strictSame(
    recorder.connects.map(({ endpoints }) => endpoints),
    [['a:1'], ['b:2']],
  )
  const down = await play('status', { answers: { [STATUS]: new Error('no answer') } })
  t.equal(down.status, 1)
  t.equal(down.err, 'Failed to get the status of endpoint 127.0.0.1:2379 (no answer)')
})

t.test('where and how long to ask', async t => {
  const endpointsOf = async (argv: string, env: Record<string, string>): Promise<unknown> =>
    (await play(argv, { env })).recorder.connects
  const times = { dialTimeoutMs: 2000, requestTimeoutMs: 5000, auth: null, tls: null }
  t.match(await endpointsOf('get k', {}), [{ endpoints: ['127.0.0.1:2379'], ...times }])
  t.match(await endpointsOf('get k', { ETCDCTL_ENDPOINTS: 'e:1' }), [{ endpoints: ['e:1'] }])
  t.match(await endpointsOf('get k', { ETCDCTL_ENDPOINTS: 'e:1', KVORUM_ENDPOINTS: 'k:1, k:2' }), [
    { endpoints: ['k:1', 'k:2'] },
  ])
  t.match(await endpointsOf('get k --endpoints f:1', { KVORUM_ENDPOINTS: 'k:1' }), [{ endpoints: ['f:1'] }])
  t.match(await endpointsOf('get k --command-timeout 1m30s --dial-timeout=250ms', {}), [
    { dialTimeoutMs: 250, requestTimeoutMs: 90_000 },
  ])
  t.match(await endpointsOf('get k --dial-timeout=0', {}), [{ dialTimeoutMs: 5000 }], 'etcdctl takes 0 too')
  const files = { caFile: '', certFile: '', keyFile: '', insecureSkipVerify: false }
  const tls: readonly (readonly [string, Record<string, string>, object])[] = [
    ['get k --cacert a', {}, { ...files, caFile: 'a' }],
    [
      'get k --cert c --key k',
      { ETCDCTL_CACERT: 'a' },
      { ...files, caFile: 'a', certFile: 'c', keyFile: 'k' },
    ],
    ['get k', { ETCDCTL_CERT: 'c', KVORUM_CERT: 'd', ETCDCTL_KEY: 'k' }, { certFile: 'd', keyFile: 'k' }],
    ['get k --insecure-transport=false', {}, files],
    ['get k --insecure-skip-tls-verify', {}, { ...files, insecureSkipVerify: true }],
    ['get k', { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: 'true' }, { insecureSkipVerify: true }],
  ]
  for (const [argv, env, expected] of tls) t.match(await endpointsOf(argv, env), [{ tls: expected }], argv)
  const half = await play('get k --cert c', {})
  t.match(half, { status: 1, err: /--cert and --key must be used together/ })
})

t.test('every global flag has a variable, which counts where the flag is not written', async t => {
  const answers = { [RANGE]: { kvs: [pair('k', 'v')], count: '1' } }
  const outOf = async (argv: string, env: Record<string, string>) => (await play(argv, { answers, env })).out
  t.match(await outOf('get k', { ETCDCTL_WRITE_OUT: 'json' }), /^\{"header"/)
  t.match(await outOf('get k', { ETCDCTL_WRITE_OUT: 'json', KVORUM_WRITE_OUT: 'fields' }), /^"ClusterID"/)
  t.equal(await outOf('get k -w simple', { ETCDCTL_WRITE_OUT: 'json', ETCDCTL_HEX: '1' }), '\\x6b\n\\x76\n')
  t.equal(await outOf('get k --hex=false', { ETCDCTL_HEX: 'true', ETCDCTL_API: '3' }), 'k\nv\n')
  const env = {
    ETCDCTL_COMMAND_TIMEOUT: '7s',
    ETCDCTL_DIAL_TIMEOUT: '3s',
    ETCDCTL_KEEPALIVE_TIME: '20s',
    ETCDCTL_KEEPALIVE_TIMEOUT: '4s',
    ETCDCTL_MAX_REQUEST_BYTES: '10',
    ETCDCTL_MAX_RECV_BYTES: '20',
    ETCDCTL_AUTH_JWT_TOKEN: 'a.b.c',
    ETCDCTL_INSECURE_TRANSPORT: 'false',
    ETCDCTL_DEBUG: 'true',
  }
  t.match((await play('get k', { env })).recorder.connects, [
    {
      requestTimeoutMs: 7000,
      dialTimeoutMs: 3000,
      keepAliveMs: 20_000,
      keepAliveTimeoutMs: 4000,
      requestBytesMax: 10,
      responseBytesMax: 20,
      auth: { token: 'a.b.c' },
      tls: { insecureSkipVerify: false },
      debug: true,
    },
  ])
  const ofServer = await play('get k', { env: { KVORUM_MAX_REQUEST_BYTES: '1', KVORUM_DISCOVERY_SRV: 'x' } })
  t.match(ofServer.recorder.connects, [{ endpoints: ['127.0.0.1:2379'], requestBytesMax: 0 }])
  t.strictSame(
    [...OF_SERVERS].sort(),
    FLAG_NAMES.filter(name => name in GLOBALS).sort(),
    'what the server takes from its environment is its own',
  )
  const wrong = await play('get k', { env: { ETCDCTL_DIAL_TIMEOUT: 'soon' } })
  t.match(wrong, { status: 1, err: /ETCDCTL_DIAL_TIMEOUT must be a duration such as .* not "soon"/ })
  const both = await play('get k --user a:b', { env })
  t.match(both, { status: 1, err: /--auth-jwt-token and --user cannot be combined/ })
  const members = { 'etcdserverpb.Cluster/MemberList': { members: [{ clientURLs: ['http://a:1'] }] } }
  const cluster = await play('endpoint health', { answers: members, env: { ETCDCTL_CLUSTER: 'true' } })
  t.match(cluster.out, /^http:\/\/a:1 is healthy/)
})

t.test('nodes are found by the SRV records of a domain', async t => {
  const services = {
    '_etcd-client-ssl._tcp.example.com': [{ host: 'a.example.com', port: 2379 }],
    '_etcd-client._tcp.example.com': [{ host: 'b.example.com', port: 1 }],
    '_etcd-client-ssl-blue._tcp.example.com': [{ host: 'c.example.com', port: 2 }],
  }
  const asked = async (argv: string) => (await play(argv, { services })).recorder.connects
  t.match(await asked('get k -d example.com --endpoints x:1'), [
    { endpoints: ['https://a.example.com:2379', 'http://b.example.com:1'], tls: null },
  ])
  t.match(await asked('get k --discovery-srv example.com --insecure-discovery=false'), [
    { endpoints: ['https://a.example.com:2379'], tls: { serverName: 'example.com' } },
  ])
  t.match(await asked('get k --discovery-srv=example.com --discovery-srv-name=blue'), [
    { endpoints: ['https://c.example.com:2'] },
  ])
  const none = await play('get k -d example.org', { services })
  t.match(none, { status: 1, err: /example.org has no SRV records _etcd-client-ssl._tcp.example.org and/ })
})

t.test('an SRV record with the target "." names no endpoint', async t => {
  const services = {
    // As node:dns reports it.
    '_etcd-client-ssl._tcp.example.com': [{ host: '', port: 0 }],
    '_etcd-client._tcp.example.com': [{ host: 'b.example.com', port: 1 }],
  }
  const { recorder } = await play('get k -d example.com', { services })
  t.strictSame(recorder.connects[0]?.endpoints, ['http://b.example.com:1'])
  const secure = await play('get k -d example.com --insecure-discovery=false', { services })
  t.match(secure, { status: 1, err: /example.com has no SRV records _etcd-client-ssl/ })
})

t.test('protobuf is the answer as it came', async t => {
  const answers = { [RANGE]: { kvs: [pair('k', 'v')], count: '1' } }
  const recorder = record({ answers })
  let written = Buffer.alloc(0)
  const io = { ...recorder.io, write: (output: string | Uint8Array) => void (written = Buffer.from(output)) }
  t.equal(await run(io, ['get', 'k', '-w', 'protobuf']), 0)
  const { kvs, count } = codec('etcdserverpb.RangeResponse').decode(written)
  t.match({ kvs, count }, { kvs: [{ key: bytes('k'), value: bytes('v') }], count: 1 })
  t.match(await play('endpoint health -w protobuf'), { status: 4, err: /protobuf is not an output format/ })
})

t.test('a range in pieces', async t => {
  const header = { cluster_id: '1', member_id: '2', revision: '7', raft_term: '2' }
  const pieces = [{ kvs: [pair('a', '1')] }, { kvs: [pair('b', '2')] }, { header, count: '2' }]
  const { out, recorder } = await play("get '' --prefix --stream", { pieces })
  t.equal(out, 'a\n1\nb\n2\n')
  t.match(recorder.calls, [{ name: 'rangeStream', request: { key: Buffer.alloc(1) } }])
  t.equal((await play("get '' --prefix --stream --count-only", { pieces })).out, '2\n')
  const json = await play("get '' --prefix --stream -w json", { pieces })
  t.match(JSON.parse(json.out), { header: { revision: 7 }, kvs: { length: 2 }, count: 2 })
})

t.test('compact is a word for compaction; versions; options', async t => {
  t.match(await play('options'), { status: 0, out: /^ {2}--endpoints [^]*--debug .*\n$/ })
  const compact = await play('compact 5')
  t.match(compact, { status: 0, out: 'compacted revision 5\n' })
  t.match(await play('version'), {
    status: 0,
    out: /^kvorum .*\netcdctl version: 3\.\S+\nAPI version: 3\.\d+\n$/,
  })
  t.match(await play('--endpoints a:1 --cacert x version -w json'), { status: 0, out: /^kvorum / })
  t.match((await play('--version')).out, /^kvorum \S+ \(etcd API \S+\)\n$/)
})

t.test('misuse is one sentence and a status of etcdctl; failure is status 1', async t => {
  const sentences: readonly (readonly [string, RegExp, number?])[] = [
    ['nonsense', /unknown command "nonsense"/, 1],
    ['lease nonsense', /unknown command "lease nonsense"/, 1],
    ['get', /an argument is missing; usage: kvorum get <key>/],
    ['get a b c', /"c" is an unexpected argument/],
    ['get a --nonsense', /unknown flag --nonsense/, 1],
    ['get a --limit', /the flag --limit needs a value/, 1],
    ['get a --limit -1', /--limit must be a whole number, not "-1"/, 1],
    ['get a --prefix=maybe', /--prefix must be true or false, not "maybe"/, 1],
    ['get a --prefix --from-key', /cannot be combined/],
    ['get a b --prefix', /range end cannot be combined/],
    ['get a -w xml', /--write-out must be one of simple, json, table, fields, protobuf, not "xml"/, 4],
    ['get a -w table', /table is not an output format/, 4],
    ['get a --command-timeout 5', /must be a duration such as/, 1],
    ['get a --command-timeout 0', /--command-timeout must be longer than 0/, 1],
    ['put k v --ignore-value', /--ignore-value cannot be combined/],
    ['put k v --ignore-lease --lease 1', /cannot be combined/],
    ['put k v --lease xyz', /must be a lease id, in hexadecimal/],
    ['lease grant soon', /"soon" is not a number of seconds/],
    ['lease revoke xyz', /"xyz" must be a lease id/],
    ['dev --nodes 9', /--nodes must be a whole number from 1 to 7/, 1],
  ]
  for (const [argv, sentence, expected = 128] of sentences) {
    const { status, err, out, recorder } = await play(argv)
    t.equal(status, expected, argv)
    t.match(err, sentence, argv)
    t.equal(err.split('\n').length, 1, 'one line')
    t.equal(out, '', 'nothing on standard output')
    t.equal(recorder.connects.length, 0, 'nobody was asked')
  }
  const failed = await play('get k', { answers: { [RANGE]: new Error('etcdserver: no leader') } })
  t.equal(failed.status, 1)
  t.equal(failed.err, 'Error: etcdserver: no leader')
  t.equal(failed.recorder.closed(), 1)
  const unreachable = await play('get k', { connectError: new Error('no server can be reached') })
  t.equal(unreachable.status, 1)
  t.equal(unreachable.err, 'Error: no server can be reached')
})

t.test('help', async t => {
  const overview = await play('--help')
  t.equal(overview.status, 0)
  for (const name of ['dev', 'server', 'put', 'get', 'del', 'watch', 'txn', 'lease grant', 'status'])
    t.match(overview.out, new RegExp(`^  ${name} `, 'm'))
  t.strictSame([(await play('')).status, (await play('')).out], [0, overview.out])
  for (const argv of ['get --help', 'get -h', 'lease grant --help', 'txn --help', 'dev -help']) {
    const { status, out, recorder } = await play(argv)
    t.equal(status, 0, argv)
    t.match(out, /^Usage: kvorum /)
    t.equal(recorder.connects.length, 0)
  }
  t.match((await play('lease --help')).out, /lease keep-alive/)
  t.equal((await play('lease')).status, 0)
})

t.test('snapshot save keeps a file only when its hash is right', async t => {
  const directory = t.testdir()
  const file = join(directory, 'saved.db')
  const content = Buffer.alloc(1024, 7)
  const hash = createHash('sha256').update(content).digest()
  const good = record({ snapshot: [content.subarray(0, 500), content.subarray(500), hash] })
  t.equal(await run(good.io, ['snapshot', 'save', file]), 0)
  t.ok(readFileSync(file).equals(Buffer.concat([content, hash])))
  const other = join(directory, 'other.db')
  for (const snapshot of [[content, Buffer.alloc(32)], [content], [hash.subarray(1)], []]) {
    const bad = record({ snapshot })
    t.equal(await run(bad.io, ['snapshot', 'save', other]), 5)
    t.match(bad.err(), /damaged or incomplete when it arrived; nothing was saved/)
  }
  t.same(readdirSync(directory), ['saved.db'])
})

t.test('snapshot save to a directory is refused before anything is fetched', async t => {
  const directory = t.testdir()
  const { io, err } = record({ snapshot: [] })
  t.equal(await run(io, ['snapshot', 'save', directory]), 5)
  t.match(err(), `${directory} is a directory; name a file, such as ${join(directory, 'snapshot.db')}`)
})

t.test('snapshot restore takes a raised revision only together with a compaction', async t => {
  const asked = record()
  t.equal(await run(asked.io, ['snapshot', 'restore', 'x.db', '--bump-revision=5']), 128)
  t.match(asked.err(), /must be used together/)
})

t.test('a write that fails says what became of it, where that matters', async t => {
  const failed = (outcome: 'notApplied' | 'applied' | 'unknown') =>
    play('put k v', { answers: { [PUT]: new KvorumError('ERR_KV_TIMEOUT', 'timed out', { outcome }) } })
  t.equal((await failed('notApplied')).err, 'Error: timed out')
  t.match(await failed('unknown'), {
    status: 1,
    err: /^Error: timed out\nThe write may have been applied, or may still be/,
  })
  t.match((await failed('applied')).err, /The write was applied/)
})

t.test('a large answer in JSON is printed in pieces, because strings have a maximum length', async t => {
  const kvs = Array.from({ length: 100 }, (_, at) => pair(`k${at}`, 'v'.repeat(10_000)))
  const answers = { [RANGE]: { kvs }, [TXN]: { responses: [{ response_range: { kvs } }] } }
  for (const argv of [['get', 'k', '--prefix'], ['txn']]) {
    const { io, out } = record({ answers, input: '\nget k --prefix\n\n\n' })
    let longest = 0
    const write: typeof io.write = output => {
      longest = Math.max(longest, output.length)
      io.write(output)
    }
    t.equal(await run({ ...io, write }, [...argv, '-w', 'json']), 0)
    t.ok(longest < 100_000, `${argv[0]}: at most ${longest} bytes at a time`)
    t.equal(JSON.stringify(JSON.parse(out())).match(/"key":/g)?.length, kvs.length)
    t.ok(out().endsWith('}\n'))
  }
})
