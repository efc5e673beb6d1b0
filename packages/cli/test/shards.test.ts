import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { run } from '#src/run.js'
import { base64, record, type Script } from './fakes.js'

const LIST = 'kvorum.v1.Shard/List'
const SPLIT = 'kvorum.v1.Shard/Split'
const MOVE = 'kvorum.v1.Shard/Move'
const TRANSFER = 'kvorum.v1.Shard/Transfer'
const PLAN = 'kvorum.v1.Shard/Plan'
const DRAIN = 'kvorum.v1.Shard/Drain'

async function play(line: string, script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, line.split(' '))
  return { status, out: recorder.out(), err: recorder.err(), calls: recorder.calls }
}

const lines = (...all: readonly string[]): string => `${all.join('\n')}\n`

const SHARDS = {
  map_version: '4',
  shards: [
    {
      shard: '1',
      end: base64('m'),
      epoch: '2',
      leader_id: '10',
      replica_ids: ['10', '11'],
      logical_bytes: '70',
    },
    {
      shard: '3',
      start: base64('m'),
      epoch: '2',
      replica_ids: ['10', '12'],
      state: 'SPLITTING',
      split_at: base64('t'),
      split_right: '4',
    },
    { shard: '2', start: base64('z'), epoch: '1', replica_ids: ['12'], state: 'MOVING' },
  ],
  nodes: [
    { node_id: '10', name: 'a', connected: true, shards: '2', leads: '1' },
    { node_id: '11', name: 'b', shards: '1', draining: true },
    { node_id: '12', connected: true, is_learner: true },
  ],
}
const answers = { [LIST]: SHARDS }

t.test('shard list', async t => {
  t.equal(
    (await play('shard list', { answers })).out,
    lines(
      '1, "", "m", a, a b, 2, 70, steady',
      '3, "m", -, ?, a c, 2, 0, splitting at "t" into 4',
      '2, "z", -, ?, c, 1, 0, moving',
    ),
  )
  const json = (await play('shard list -w json', { answers })).out
  t.match(json, '"shards":[{"shard":1,"end":"bQ==","epoch":2,"leader_id":10,"replica_ids":[10,11],')
  t.match(json, '"state":1,"split_at":"dA==","split_right":4')
  t.match((await play('shard list -w table', { answers })).out, /\| SHARD \|.*\n.*\n\| +1 \| +"" \| "m" \|/)
  t.match((await play('shard list -w fields', { answers })).out, /"Shard" : 1\n"Start" : ""\n"End" : "m"\n/)
})

t.test('shard list tells of shards that have lost their majority', async t => {
  const shard = (facts: object) => ({ shard: '1', epoch: '1', ...facts })
  const shards = [
    shard({ replica_ids: ['10', '11', '99'] }),
    shard({ replica_ids: ['11', '99'], state: 'MOVING' }),
    shard({ replica_ids: ['10', '11', '12'] }),
    shard({ replica_ids: ['11', '99', '10'], leader_id: '10' }),
  ]
  t.equal(
    (await play('shard list', { answers: { [LIST]: { ...SHARDS, shards } } })).out,
    lines(
      '1, "", -, ?, a b 63, 1, 0, no majority',
      '1, "", -, ?, b 63, 1, 0, moving, no majority',
      '1, "", -, ?, a b c, 1, 0, steady',
      '1, "", -, a, b 63 a, 1, 0, steady',
    ),
  )
})

t.test('node list', async t => {
  t.equal(
    (await play('node list', { answers })).out,
    lines('a, a, connected, 2, 1', 'b, b, missing draining, 1, 0', 'c, , connected learner, 0, 0'),
  )
  t.match(
    (await play('node list -w table', { answers })).out,
    /\| ID \| NAME \| +STATE +\| SHARDS \| LEADS \|/,
  )
  t.match((await play('node list -w fields', { answers })).out, /"NodeID" : 11\n"Name" : "b"\n/)
})

t.test('shard merge', async t => {
  t.match(await play('shard merge 3 4'), {
    status: 0,
    out: /^Merging shards 3 and 4;/,
    calls: [{ request: { shard: 3, other: 4 } }],
  })
  t.match(await play('shard merge 3'), { status: 128, calls: [] })
  t.match(await play('shard merge 3 x'), { status: 128, calls: [] })
})

t.test('shard split', async t => {
  t.match(await play('shard split --at m', { answers: { [SPLIT]: { right: '4' } } }), {
    status: 0,
    out: 'Keys from "m" onward move to shard 4\n',
    calls: [{ name: SPLIT, request: { at: Buffer.from('m'), shard: 0 } }],
  })
  t.match((await play('shard split --at m --shard 3')).calls, [{ request: { shard: 3 } }])
  t.match(await play('shard split'), { status: 128, err: /--at is required/, calls: [] })
  t.match(await play('shard split --at m --shard x'), {
    status: 128,
    err: /"x" is not a shard number/,
  })
  const told = 'kvorum: an operation on this shard is under way'
  const refusal = new KvorumError('ERR_KV_FAILED_PRECONDITION', told)
  t.match(await play('shard split --at m', { answers: { [SPLIT]: refusal } }), {
    status: 1,
    out: '',
    err: `Error: ${told}`,
  })
})

t.test('refusals of shard move and transfer name the member', async t => {
  const nodes = [
    { node_id: '10', name: 'n1' },
    { node_id: '11', name: 'n2' },
  ]
  const told = (member: string): string =>
    `kvorum: the replica cannot be placed there: member ${member} has no replica of shard 1`
  const refusal = new KvorumError('ERR_KV_FAILED_PRECONDITION', told('b'))
  const script = { answers: { [LIST]: { nodes }, [MOVE]: refusal, [TRANSFER]: refusal } }
  for (const line of ['shard move 1 --from n2 --to n1', 'shard transfer 1 --to n2'])
    t.match(await play(line, script), { status: 1, err: `Error: ${told('n2')}` })
  t.match(await play('shard transfer 1 --to b', script), { err: `Error: ${told('b')}` })
})

t.test('shard move and transfer take names and ids', async t => {
  t.match(await play('shard move 1 --from b --to c', { answers }), {
    status: 0,
    out: 'A replica of shard 1 is moving from b to c; kvorum shard list shows the progress\n',
    calls: [{ name: LIST }, { name: MOVE, request: { shard: 1, from_id: 11n, to_id: 12n } }],
  })
  t.match(await play('shard transfer 1 --to b', { answers }), {
    status: 0,
    out: 'Shard 1 is now led by b\n',
    calls: [{ name: LIST }, { name: TRANSFER, request: { shard: 1, to_id: 11n } }],
  })
  t.match(await play('shard move 1 --from b --to x', { answers }), {
    status: 1,
    err: 'Error: there is no member "x"; kvorum node list shows all members',
    calls: [{ name: LIST }],
  })
  t.match(await play('shard move 1 --to b'), { status: 128, err: /--from and --to are needed/ })
  t.match(await play('shard move 0 --from a --to b'), {
    status: 128,
    err: /"0" is not a shard number/,
  })
  t.match(await play('shard transfer 1'), { status: 128, err: /--to is needed/ })
})

t.test('what a server refuses is one sentence, and status 1', async t => {
  const member = new KvorumError('ERR_KV_NOT_FOUND', 'etcdserver: member not found')
  const full = new KvorumError(
    'ERR_KV_FAILED_PRECONDITION',
    'kvorum: the member has the maximum number of shards',
  )
  const nowhere = new KvorumError(
    'ERR_KV_FAILED_PRECONDITION',
    'kvorum: no other member can take the replicas: add a member first',
  )
  for (const [line, name, refusal] of [
    ['shard move 1 --from b --to c', MOVE, member],
    ['shard move 1 --from b --to c', MOVE, full],
    ['shard transfer 1 --to b', TRANSFER, member],
    ['node drain b', DRAIN, nowhere],
  ] as const) {
    const played = await play(line, { answers: { ...answers, [name]: refusal } })
    t.strictSame([played.status, played.out], [1, ''], line)
    t.equal(played.err, `Error: ${refusal.message}`)
  }
})

t.test('shard plan', async t => {
  t.match(
    (await play('shard plan')).out,
    /^Nothing to do: every member has a replica of every shard, and the leaders/,
  )
  const quiet = { [PLAN]: { replicas: '3' } }
  t.equal(
    (await play('shard plan', { answers: quiet })).out,
    'Nothing to do: replicas and leaders of all shards with a majority are balanced.\n',
  )
  const busy = {
    [PLAN]: {
      replicas: '3',
      automatic: true,
      steps: [
        { kind: 'MOVE', shard: '1', from_id: '10', to_id: '11', reason: 'NODE_DEAD' },
        { kind: 'MOVE', shard: '2', to_id: '11', reason: 'TOO_FEW_REPLICAS' },
        { kind: 'MOVE', shard: '2', from_id: '11', reason: 'TOO_MANY_REPLICAS' },
        { kind: 'TRANSFER', shard: '3', from_id: '11', to_id: '10', reason: 'LEADERS_UNEVEN' },
        { kind: 'SPLIT', shard: '4', reason: 'BYTES_MANY', split_at: Buffer.from('k').toString('base64') },
      ],
    },
  }
  t.equal(
    (await play('shard plan', { answers: busy })).out,
    lines(
      'shard 1: move a replica from a to b, because the member has been down for too long',
      'shard 2: add a replica to b, because the shard has too few replicas',
      'shard 2: remove a replica from b, because the shard has too many replicas',
      'shard 3: move the leadership from b to a, because the member leads more shards than others',
      'shard 4: split at "k", because it is larger than --shard-split-size',
    ),
  )
  t.match((await play('shard plan -w json', { answers: busy })).out, '"kind":1,"shard":3,"from_id":11')
  t.match((await play('shard plan -w table', { answers: busy })).out, /transfer \|.*LEADERS_UNEVEN/)
  t.match((await play('shard plan -w table', { answers: busy })).out, /split at "k" \|.*BYTES_MANY/)
})

t.test('shard plan does not call a cluster balanced while the balancer waits', async t => {
  const idle = async (list: object): Promise<string> =>
    (await play('shard plan', { answers: { [PLAN]: { replicas: '3' }, [LIST]: list } })).out
  const node = (name: string, leads: string, connected = true) => ({ name, connected, shards: '6', leads })
  t.equal(
    await idle(SHARDS),
    lines(
      'No step is planned right now.',
      'shard 3: splitting at "t" into 4',
      'shard 2: moving',
      '3 shards have fewer than 3 replicas, and too few members can take one: add or undrain a member',
      'member b: being drained, but it still holds replicas',
    ),
  )
  t.match(await idle({ nodes: [node('a', '0', false)] }), /^member a: missing; .* --dead-node-after/m)
  t.match(await idle({ nodes: [node('a', '6'), node('b', '0')] }), /replicas or leaders are uneven/)
  t.match(await idle({ nodes: [node('a', '3'), node('b', '3')] }), /^Nothing to do/)
  t.equal(await idle(new KvorumError('ERR_KV_UNAVAILABLE', 'no leader')), 'No step is planned right now.\n')
})

t.test('shard plan reports shards that have too few replicas', async t => {
  const idle = async (draining: boolean): Promise<string> => {
    const nodes = ['10', '11', '12'].map(id => ({
      node_id: id,
      connected: true,
      draining: draining && id === '12',
    }))
    const shards = [{ shard: '1', leader_id: '10', replica_ids: ['10', '11'] }]
    return (await play('shard plan', { answers: { [PLAN]: { replicas: '3' }, [LIST]: { nodes, shards } } }))
      .out
  }
  t.match(await idle(true), /^1 shard has fewer than 3 replicas, .*: add or undrain a member$/m)
  t.match(await idle(false), /^1 shard has fewer than 3 replicas$/m)
})

t.test('shard plan names members as shard list does', async t => {
  const answers = {
    'etcdserverpb.Cluster/MemberList': { members: [{ ID: '10', name: 'n1' }, { ID: '11' }] },
    [PLAN]: { steps: [{ kind: 'MOVE', shard: '1', from_id: '10', to_id: '11', reason: 'NODE_DRAINING' }] },
  }
  t.equal(
    (await play('shard plan', { answers })).out,
    'shard 1: move a replica from n1 to b, because the member is being drained\n',
  )
  t.match((await play('shard plan -w table', { answers })).out, /move \| +n1 \| +b \|/)
  t.notMatch((await play('shard plan -w json', { answers })).out, 'n1', 'JSON is the answer as it came')
})

t.test('node drain', async t => {
  t.match(await play('node drain b', { answers }), {
    status: 0,
    out: 'Member b is being drained. kvorum node list shows the progress\n',
    calls: [{ name: LIST }, { name: DRAIN, request: { node_id: 11n, undo: false } }],
  })
  t.match((await play('node undrain b', { answers })).calls, [
    { name: LIST },
    { name: DRAIN, request: { node_id: 11n, undo: true } },
  ])
})

t.test('a user who may not manage shards is told which role that takes', async t => {
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'etcdserver: permission denied')
  const answers = { 'kvorum.v1.Shard/List': denied, 'kvorum.v1.Shard/Split': denied }
  for (const line of ['shard list', 'shard split --at k', 'node drain n1']) {
    const { io, err } = record({ answers })
    t.equal(await run(io, line.split(' ')), 1)
    t.equal(err(), 'Error: etcdserver: permission denied\nThis command needs the role root.', line)
  }
})
