import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as settled } from 'node:timers/promises'
import { Metadata } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { SILENT } from '@kvorum/server'
import { subjectOf, type AuditRecord } from '#src/auth/audit.js'
import { AuditLog } from '#src/auth/auditLog.js'
import { bytes, withServer, type Caller } from './caller.js'
import type { FakeNode } from './fakeNode.js'
import { until } from './harness.js'
import { PASSWORD, withUsers } from './users.js'

const FETCH = 'kvorum.v1.Past/Fetch'

/** What is in the audit log after `work`, which is done as `writer`, without the login. */
async function recordsOf(
  t: Test,
  work: (caller: Caller, writer: Metadata, node: FakeNode) => Promise<void>,
): Promise<AuditRecord[]> {
  const path = join(t.testdir(), 'audit.log')
  await withServer(
    t,
    async (caller, server) => {
      await withUsers(server)
      const login = { name: 'writer', password: PASSWORD }
      const writer = new Metadata()
      writer.set('token', (await caller.call('etcdserverpb.Auth/Authenticate', login)).token)
      await work(caller, writer, server.node)
    },
    [`--audit-log=${path}`],
  )
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  return lines.slice(1).map(line => JSON.parse(line) as AuditRecord)
}

async function askForBackup(caller: Caller, metadata: Metadata): Promise<void> {
  const stream = caller.open(FETCH, metadata)
  stream.send({})
  stream.call.end()
  await until(() => stream.ended() !== null, 'the end of the call')
}

t.test('who asks for the files of a backup is written down', async t => {
  t.match(await recordsOf(t, askForBackup), [{ user: 'writer', rpc: FETCH, code: 'PERMISSION_DENIED' }])
})

/** The member learns of the tokens only when it has asked for what is new. */
async function whileBehind(node: FakeNode, call: () => Promise<unknown>): Promise<void> {
  const { auth } = node.meta
  node.meta.auth = { ...auth, tokens: new Map() }
  node.seen.length = 0
  let release = (): void => {}
  node.held = new Promise(resolve => (release = resolve))
  const called = call()
  await until(() => node.seen.some(({ request }) => request.kind === 'barrier'), 'the member to ask')
  node.meta.auth = auth
  release()
  await called
}

t.test('the user is named whose token is newer than what the member knew', async t => {
  const records = await recordsOf(t, async (caller, writer, node) => {
    await whileBehind(node, () => caller.call('etcdserverpb.KV/Put', { key: bytes('w/1') }, writer))
    await whileBehind(node, () => askForBackup(caller, writer))
  })
  t.match(records, [
    { user: 'writer', code: 'OK' },
    { user: 'writer', rpc: FETCH },
  ])
})

t.test('transactions that only read are not logged, nor is a list of alarms', async t => {
  const records = await recordsOf(t, async (caller, writer) => {
    const key = bytes('w/1')
    await caller.call('etcdserverpb.KV/Txn', { success: [{ request_range: { key } }] }, writer)
    await caller.call('etcdserverpb.Maintenance/Alarm', {}, writer)
    await caller.call('etcdserverpb.KV/Txn', { failure: [{ request_put: { key } }] }, writer)
  })
  t.strictSame(
    records.map(({ keys }) => keys),
    [[['w/1']]],
  )
})

t.test('a range that includes its last key is not logged as one key', async t => {
  const keysOf = (end: string) =>
    subjectOf('etcdserverpb.KV/DeleteRange', { key: bytes('job/1'), range_end: bytes(end) }).keys
  t.strictSame(keysOf('job/9\0'), [['job/1', '0x6a6f622f3900']])
  t.strictSame(keysOf('job/1\0'), [['job/1']])
})

t.test('a line says what was done, and to what', async t => {
  const range = { key: bytes('a'), range_end: bytes('b') }
  const keys = { key: 'a', range_end: 'b' }
  for (const [rpc, message, about] of [
    ['kvorum.v1.Shard/Drain', { node_id: 11n, undo: false }, { node_id: 'b' }],
    ['kvorum.v1.Shard/Drain', { node_id: 11n, undo: true }, { node_id: 'b', undo: 'true' }],
    ['kvorum.v1.Shard/Merge', { shard: 2, other: 5 }, { shard: '2', other: '5' }],
    ['etcdserverpb.Maintenance/MoveLeader', { targetID: 11n }, { targetID: 'b' }],
    [
      'etcdserverpb.Maintenance/Alarm',
      { action: 2, alarm: 1, memberID: 11n },
      { action: 'DEACTIVATE', alarm: 'NOSPACE', memberID: 'b' },
    ],
    [
      'etcdserverpb.Cluster/MemberAdd',
      { peerURLs: ['http://n4:2380'], isLearner: true },
      { peerURLs: 'http://n4:2380', isLearner: 'true' },
    ],
    [
      'etcdserverpb.Auth/RoleGrantPermission',
      { name: 'r', perm: { permType: 0, ...range } },
      { name: 'r', permType: 'READ', ...keys },
    ],
    ['etcdserverpb.Auth/RoleRevokePermission', { role: 'r', ...range }, { role: 'r', ...keys }],
  ] as const)
    t.strictSame(subjectOf(rpc, message).about, about, rpc)
})

t.test('all lines that a full disk has cost are counted, also if no call follows', async t => {
  let isFull = true
  let written = ''
  const appendFile = async (text: unknown): Promise<void> => {
    if (isFull) throw new Error('ENOSPC')
    written += String(text)
  }
  const log = new AuditLog({ appendFile, close: async () => {} }, SILENT)
  for (let revision = 1; revision <= 5; revision++) {
    log.write({ time: '', user: '', remote: '', rpc: FETCH, keys: [], about: {}, code: 'OK', revision })
    await settled()
  }
  isFull = false
  await log.close()
  t.match(JSON.parse(written), { lost: 5 })
})
