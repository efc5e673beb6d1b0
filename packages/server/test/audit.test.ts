import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Metadata } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import type { AuditRecord } from '#src/auth/audit.js'
import { withServer, type Caller } from './caller.js'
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
