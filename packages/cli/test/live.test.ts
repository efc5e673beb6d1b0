import t from 'tap'
import { codec, pb } from '@kvorum/protocol'
import type { Io } from '#src/io.js'
import { draw } from '#src/live/draw.js'
import { memberRows } from '#src/live/memberRows.js'
import type { MemberView, View } from '#src/live/view.js'
import { run } from '#src/run.js'
import { record } from './fakes.js'

const HEADING = { time: '12:00:00', rate: 41.6 }
const { SPLITTING, STEADY } = pb.ShardState

function member(id: number, status: object | null, reason = ''): MemberView {
  const header = { member_id: String(id), revision: '77' }
  const told = { header, leader: '1', raftIndex: '100', raftAppliedIndex: '100', dbSize: '20000', ...status }
  return {
    name: `n${id}`,
    endpoint: `http://10.0.0.${id}:2379`,
    status: status === null ? null : (codec('etcdserverpb.StatusResponse').fromJson(told) as never),
    reason,
    tookMs: 2.4,
  }
}

const MEMBERS = [
  member(1, {}),
  member(2, { raftAppliedIndex: '58' }),
  member(3, null, 'connection refused; is the server running?'),
]

function shards(count: number): pb.ListShardsResponse {
  const all = Array.from({ length: count }, (_, at) => ({
    shard: at + 1,
    start: Buffer.from(`key/${String(at).padStart(4, '0')}`),
    end: Buffer.alloc(0),
    epoch: 1,
    leader_id: at === 500 ? 0n : 1n,
    replica_ids: at === 500 ? [3n] : [1n, 2n, 3n],
    logical_bytes: at === 7 ? 5_000_000 : 1000,
    state: at === 900 ? SPLITTING : STEADY,
    split_at: Buffer.from('x'),
    split_right: 2000,
  }))
  const node = (id: bigint) => ({
    node_id: id,
    name: `n${id}`,
    is_learner: false,
    connected: id !== 3n,
    draining: false,
    shards: count,
    leads: id === 1n ? count : 0,
  })
  return {
    header: null,
    nodes: [node(1n), node(2n), node(3n)],
    shards: all,
  } as unknown as pb.ListShardsResponse
}

const view = (more: Partial<View> = {}): View => ({
  members: MEMBERS,
  shards: null,
  shardsProblem: '',
  ...more,
})

t.test('a thousand shards in 80 columns: summed up, the worst first', async t => {
  const lines = draw(view({ shards: shards(1000) }), HEADING, { columns: 80, rows: 24, hasColours: false })
  t.equal(lines.length, 24)
  t.ok(lines.every(line => line.length <= 80))
  t.strictSame(lines.slice(0, 12), [
    '12:00:00  3 members, 1 silent  revision 77 (+42/s)',
    '',
    '  MEMBER  STATE     LAG  SHARDS  LEADS  SIZE   TOOK  ENDPOINT, PROBLEMS',
    '! n3      silent    10.0.0.3:2379: connection refused; is the server running?',
    '  n1      leader      0    1000   1000  20 kB   2ms  10.0.0.1:2379',
    '  n2      follower   42    1000      0  20 kB   2ms  10.0.0.2:2379',
    '',
    '1000 shards: 1 no majority, 1 splitting, 998 steady',
    '  SHARD  STATE        LEADER  REPLICAS  SIZE    FROM',
    '!   501  no majority  ?       n3        1.0 kB  "key/0500"',
    '*   901  splitting    n1      n1 n2 n3  1.0 kB  "key/0900"',
    '      8  steady       n1      n1 n2 n3  5.0 MB  "key/0007"',
  ])
  t.equal(lines.at(-1), '  and 986 more shards')
})

t.test('any window: nothing is wider or higher than it', async t => {
  for (const columns of [20, 40, 200])
    for (const rows of [1, 3, 6, 11, 50]) {
      const lines = draw(view({ shards: shards(20) }), HEADING, { columns, rows, hasColours: false })
      t.ok(lines.length <= rows && lines.every(line => line.length <= columns), `${columns}x${rows}`)
    }
})

t.test('colours only where they are wanted, and never alone', async t => {
  const canvas = { columns: 80, rows: 24 }
  const coloured = draw(view(), HEADING, { ...canvas, hasColours: true }).join('\n')
  const plain = draw(view(), HEADING, { ...canvas, hasColours: false }).join('\n')
  t.match(coloured, '\x1b[31m! n3')
  t.notMatch(plain, '\x1b')
  // eslint-disable-next-line no-control-regex -- what a terminal takes for colours
  t.equal(coloured.replace(/\x1b\[\d+m/g, ''), plain)
})

t.test('without a leader nobody knows the shards', async t => {
  const lines = draw(view({ shardsProblem: 'no answer within 1 s' }), HEADING, {
    columns: 80,
    rows: 24,
    hasColours: false,
  })
  t.equal(lines.at(-1), 'The shards are not known: no answer within 1 s')
})

t.test('no connection is closed while many members are asked', async t => {
  const members = Array.from({ length: 20 }, (_, at) => ({
    ID: `${at + 1}`,
    clientURLs: [`http://n${at}:1`],
  }))
  const recorder = record({ answers: { 'etcdserverpb.Cluster/MemberList': { members } } })
  const stop = new AbortController()
  const write = (): void => {
    t.equal(recorder.closed(), 0)
    stop.abort()
  }
  t.equal(await run({ ...recorder.io, write, interruption: () => stop.signal }, ['status', '--watch']), 0)
})

const [A, B] = ['http://a:1', 'http://b:1']

/** What `status --watch` at A prints, with one block for each list of endpoints that are down. Member 10 answers at all others. */
async function blocks(downs: readonly (readonly string[])[]): Promise<string[]> {
  const members = [
    { ID: '10', name: 'ten', clientURLs: [B] },
    { ID: '11', name: 'eleven', clientURLs: [A] },
  ]
  const { io } = record({ answers: { 'etcdserverpb.Cluster/MemberList': { members } } })
  const printed: string[] = []
  const stop = new AbortController()
  const write = (text: string | Uint8Array): void => {
    if (printed.push(String(text)) === downs.length) stop.abort()
  }
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    const isDown = (): boolean => options.endpoints.every(each => downs[printed.length]!.includes(each))
    return {
      ...connection,
      call: (...call) => (isDown() ? Promise.reject(new Error('refused')) : connection.call(...call)),
    }
  }
  const argv = ['status', '--watch', '--interval=100ms', `--endpoints=${A}`]
  await run({ ...io, write, connect, interruption: () => stop.signal }, argv)
  return printed
}

t.test('the other members list the shards while the given one is down', async t => {
  const [, during, after] = await blocks([[], [A], [A]])
  t.match(during, 'The shards are not known')
  t.match(after, /eleven +silent/)
  t.notMatch(after, 'The shards are not known')
})

t.test('a moment without any answer does not count as writes', async t => {
  const [, during, after] = await blocks([[], [A, B], []])
  t.match(during, 'revision unknown\n')
  t.match(after, 'revision 7 (+0/s)')
})

t.test('a member at whose address another one answers is not called unstarted', async t => {
  t.match(await blocks([[]]), [/eleven +silent .*another member answers at http:\/\/a:1/])
})

t.test('the interval may be longer than one timer of Node', async t => {
  const stop = new AbortController()
  const warnings = t.capture(process, 'emitWarning')
  const write = (): void => void setImmediate(() => stop.abort())
  const io = { ...record().io, write, interruption: () => stop.signal }
  t.equal(await run(io, ['status', '--watch', '--interval=1000h']), 0)
  t.strictSame(warnings(), [], 'Node warns of a timer that it shortens to 1 ms')
})

t.test('with --replicas, the lag of a member is measured within the log that it reports', async t => {
  const members = [...MEMBERS.slice(0, 2), member(4, { raftIndex: '900', raftAppliedIndex: '899' })]
  const rows = memberRows(view({ members, shards: { ...shards(1), replicas: 3 } }))
  t.strictSame(
    rows.map(({ cells }) => cells[2]),
    ['0', '42', '1'],
  )
})
