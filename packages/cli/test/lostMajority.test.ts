import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { codec } from '@kvorum/protocol'
import { statusNotes } from '#src/commands/statusNotes.js'
import type { Io, Screen } from '#src/io.js'
import { run } from '#src/run.js'
import type { Typed } from '#src/shell/prompt.js'
import { record, type Script } from './fakes.js'

const LIST = 'kvorum.v1.Shard/List'
const PLAN = 'kvorum.v1.Shard/Plan'
const REPORT = 'kvorum.v1.Report/Cluster'

const NODES = ['a', 'b', 'c'].map((name, at) => ({ node_id: String(10 + at), name, connected: true }))
const HEALTHY = { shard: '1', leader_id: '11', replica_ids: ['10', '11', '12'] }

/** The other two members that held shard 2 have been removed. */
const REMOVED: Script['answers'] = {
  [LIST]: {
    replicas: '3',
    nodes: NODES,
    shards: [HEALTHY, { shard: '2', replica_ids: ['10'], state: 'MOVING' }],
  },
  [PLAN]: { replicas: '3' },
  [REPORT]: { json: JSON.stringify({ shards: [{ id: 1 }, { id: 2, isWithoutMajority: true }] }) },
}

async function play(line: string, answers: Script['answers'] = {}, io: Partial<Io> = {}) {
  const recorder = record({ answers })
  const status = await run({ ...recorder.io, ...io }, line.split(' '))
  return { status, out: recorder.out(), err: recorder.err(), calls: recorder.calls.map(({ name }) => name) }
}

t.test('a shard whose majority was removed is not shown as just moving', async t => {
  t.match((await play('shard list', REMOVED)).out, /steady\n2, .* moving, no majority\n$/)
  t.notMatch((await play('shard list -w json', REMOVED)).out, 'stuck')
  const { out } = await play('shard plan', REMOVED)
  t.match(out, /shard 2: moving, no majority\n.*cannot move.*kvorum recover --help/s)
  t.notMatch(out, 'fewer than 3 replicas')
  const older = { ...REMOVED, [REPORT]: new KvorumError('ERR_KV_UNAVAILABLE', 'unknown service') }
  t.match(await play('shard list', older), { status: 0, out: /moving\n$/ })
})

t.test('the calls that explain an answer do not change its protobuf form', async t => {
  for (const [line, message] of [
    ['shard list', 'kvorum.v1.ListShardsResponse'],
    ['shard plan', 'kvorum.v1.PlanShardsResponse'],
  ] as const) {
    const written: Uint8Array[] = []
    await play(`${line} -w protobuf`, REMOVED, { write: output => void written.push(Buffer.from(output)) })
    t.equal(codec(message).decode(Buffer.concat(written)).replicas, 3, line)
  }
})

const REMOVE = 'etcdserverpb.Cluster/MemberRemove'

/** Members d and e are down, and hold two replicas of shard 2. */
const DOWN: Script['answers'] = {
  [LIST]: {
    replicas: '3',
    nodes: [...NODES, { node_id: '13', name: 'd' }, { node_id: '14', name: 'e' }],
    shards: [HEALTHY, { shard: '2', replica_ids: ['10', '13', '14'] }],
  },
  'etcdserverpb.Cluster/MemberList': { members: [{ ID: '13', name: 'd', peerURLs: ['http://p:1'] }] },
}

const typing = (typed: Typed): Partial<Io> => ({ prompt: async () => typed, errorScreen: {} as Screen })

t.test(
  'at a terminal, a member that a shard without a majority needs is removed only after a yes',
  async t => {
    for (const line of ['member remove d', 'member replace d']) {
      for (const typed of [{ kind: 'line', line: '' }, { kind: 'interrupted' }] as const) {
        const { status, err, calls } = await play(line, DOWN, typing(typed))
        t.strictSame([status, calls.includes(REMOVE)], [1, false], line)
        t.match(err, /^Warning: shard 2 has no majority.*kvorum recover --help.*d was not removed/s)
      }
      const { status, calls } = await play(line, DOWN, typing({ kind: 'line', line: 'y' }))
      t.strictSame([status, calls.includes(REMOVE)], [0, true], line)
    }
  },
)

t.test('a script is warned, and its removal goes ahead', async t => {
  t.match(await play('member remove d', DOWN), { status: 0, out: /^Member d removed/, err: /no majority/ })
})

t.test('other removals ask nothing', async t => {
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'etcdserver: permission denied')
  for (const [line, answers] of [
    ['member remove b', DOWN],
    ['member remove d', { [LIST]: denied }],
  ] as const) {
    const { status, err } = await play(line, answers, typing({ kind: 'ended' }))
    t.strictSame([status, err], [0, ''], line)
  }
})

t.test('a drain names the shard without a majority that holds it up', async t => {
  const nowhere = new KvorumError(
    'ERR_KV_UNAVAILABLE',
    'kvorum: no other member can take the replicas: add a member first',
  )
  for (const answers of [DOWN, REMOVED]) {
    const refused = { ...answers, 'kvorum.v1.Shard/Drain': nowhere }
    t.match(await play('node drain a', refused), {
      status: 1,
      err: /^Error: a cannot .* shard 2 has no majority/,
    })
    t.match(await play('node drain b', refused), {
      status: 1,
      err:
        answers === DOWN
          ? /^Error: no other member .* of b:\nd is down.*\ne is down.*$/
          : /add a member first$/,
    })
    t.match(await play('node drain a', answers), { status: 0, err: /^Warning: .* shard 2 has no majority/ })
  }
})

t.test('a drain names the member that could take the replicas if it were not down', async t => {
  const text = 'kvorum: no other member can take the replicas: add a member first'
  const errorWith = async (d: object): Promise<string> => {
    const { status, err } = await play('node drain b', {
      [LIST]: { replicas: '3', nodes: [...NODES, { node_id: '13', name: 'd', ...d }], shards: [HEALTHY] },
      'kvorum.v1.Shard/Drain': new KvorumError('ERR_KV_FAILED_PRECONDITION', text),
    })
    t.equal(status, 1)
    return err
  }
  const head = 'Error: no other member can take the replicas of b:\n'
  t.equal(await errorWith({}), `${head}d is down. Start it, or replace it if it is lost.`)
  for (const d of [{ connected: true }, { is_learner: true }, { draining: true }])
    t.equal(await errorWith(d), `Error: ${text}`, `starting it would not help: ${JSON.stringify(d)}`)
})

t.test('a drain that is refused as unhealthy names the shard without a majority', async t => {
  const unhealthy = new KvorumError('ERR_KV_UNHEALTHY', 'etcdserver: unhealthy cluster')
  t.match(await play('node drain a', { ...DOWN, 'kvorum.v1.Shard/Drain': unhealthy }), {
    status: 1,
    err: /^Error: a cannot .* shard 2 has no majority/,
  })
})

t.test('status warns of a shard without a majority, which the member may not hold', async t => {
  const remembered = {
    [LIST]: {
      replicas: '3',
      nodes: NODES,
      shards: [{ shard: '2', leader_id: '10', replica_ids: ['10', '13', '14'] }],
    },
  }
  for (const answers of [DOWN, REMOVED, remembered])
    t.match(await play('status', answers), { status: 0, err: /^Warning: shard 2 has no majority/ })
  t.equal((await play('endpoint status', DOWN)).err, '')
})

t.test('status says whose Raft indexes come from another log', async t => {
  const list = codec('kvorum.v1.ListShardsResponse').fromJson(DOWN[LIST])
  t.match(statusNotes(list, [10n, 13n])[0], /those of shard 1.*\(d\).*group 0/)
  t.notMatch(statusNotes(list, [10n, 11n]).join(), 'group 0')
})

t.test('status --watch shows the shards although the search for their leaders times out', async t => {
  const { io, out } = record({ answers: DOWN })
  const connect: Io['connect'] = async options => {
    const connection = await io.connect(options)
    const call: typeof connection.call = (name, request) =>
      name === LIST && !('serializable' in request)
        ? Promise.reject(new Error('timed out'))
        : connection.call(name, request)
    return { ...connection, call }
  }
  const stop = new AbortController()
  const write: Io['write'] = output => {
    io.write(output)
    stop.abort()
  }
  await run({ ...io, connect, write, interruption: () => stop.signal }, ['status', '--watch'])
  t.match(out(), '2 shards: 1 no majority, 1 steady')
})
