import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { run } from '#src/run.js'
import { record, type Script } from './fakes.js'

const REMOVE = 'etcdserverpb.Cluster/MemberRemove'
const ADD = 'etcdserverpb.Cluster/MemberAdd'

const members = [
  { ID: '1', name: 'one', peerURLs: ['http://p:1'] },
  { ID: '2', name: 'twin', peerURLs: ['http://p:2'] },
  { ID: '3', name: 'twin', peerURLs: ['http://p:3'] },
  { ID: '4', isLearner: true, peerURLs: ['http://p:4'] },
]
const LISTS = {
  'etcdserverpb.Cluster/MemberList': { members },
  'kvorum.v1.Shard/List': { nodes: members.map(({ ID, name = '' }) => ({ node_id: ID, name })) },
}

async function play(line: string, answers: Script['answers'] = {}) {
  const recorder = record({ answers: { ...LISTS, ...answers } })
  const status = await run(recorder.io, line.split(' '))
  return { status, err: recorder.err(), changes: recorder.calls.filter(({ name }) => !(name in LISTS)) }
}

t.test('an empty name, or one that several members have, changes nothing', async t => {
  for (const command of ['member replace', 'node drain', 'node undrain', 'shard transfer 1 --to']) {
    const [empty, twin] = [await play(`${command} `), await play(`${command} twin`)]
    t.equal(empty.status, 128, command)
    t.match(twin, { status: 1, err: /"twin" matches several members; use one of their ids: 2, 3$/ })
    t.strictSame([...empty.changes, ...twin.changes], [])
  }
  t.match(await play('member replace 3'), {
    status: 0,
    changes: [{ request: { ID: 3n } }, { request: { peerURLs: ['http://p:3'] } }],
  })
})

t.test('a replacement that stops halfway says what is known, and how to finish', async t => {
  const unknown = new KvorumError('ERR_KV_UNAVAILABLE', 'timed out', { outcome: 'unknown' })
  const refused = new KvorumError('ERR_KV_UNAVAILABLE', 'unhealthy cluster')
  const failed = async (name: string, answers: Script['answers']): Promise<string> => {
    const { status, err } = await play(`member replace ${name}`, answers)
    t.equal(status, 1)
    return err
  }
  t.equal(await failed('one', { [REMOVE]: refused }), 'Error: unhealthy cluster')
  t.match(
    await failed('one', { [REMOVE]: unknown }),
    /may have been removed.* add one --peer-urls=http:..p:1$/,
  )
  t.match(await failed('one', { [ADD]: unknown }), /may have been added.* add one --peer-urls=http:..p:1$/)
  t.match(await failed('4', { [ADD]: refused }), /was not added.* add 4 --peer-urls=http:..p:4 --learner$/)
})

t.test('an addition that is refused because a member is down says what to do', async t => {
  const answers = { [ADD]: new KvorumError('ERR_KV_UNHEALTHY', 'etcdserver: unhealthy cluster') }
  const advice = 'while a voting member is down.*remove it if it is lost, then'
  t.match(await play('member add five --peer-urls=http://p:5', answers), {
    status: 1,
    err: new RegExp(`${advice} try again.$`),
  })
  t.match(await play('member replace one', answers), {
    status: 1,
    err: new RegExp(`was not added.*${advice} run: kvorum member add one `),
  })
})

t.test('removing a lost member is not advised while a shard has no majority', async t => {
  const LIST = 'kvorum.v1.Shard/List'
  const refused = { [ADD]: new KvorumError('ERR_KV_UNHEALTHY', 'etcdserver: unhealthy cluster') }
  const nodes = [{ node_id: '2', connected: true }, { node_id: '3' }]
  const shards = [{ shard: '1', replica_ids: ['2', '3'] }]
  for (const command of ['member add one --peer-urls=http://p:1', 'member replace one']) {
    const { status, err } = await play(command, { ...refused, [LIST]: { nodes, shards } })
    t.equal(status, 1)
    t.match(err, /has no majority.*kvorum recover --help.*Otherwise start it, then/)
    t.notMatch(err, 'remove it if it is lost')
    const denied = new KvorumError('ERR_KV_UNAVAILABLE', 'no leader')
    t.match((await play(command, { ...refused, [LIST]: denied })).err, 'remove it if it is lost')
  }
})
