import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Metadata } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import type { AuditRecord } from '#src/auth/audit.js'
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
