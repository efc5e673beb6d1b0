import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '@kvorum/client'
import { HERE, startMembers } from './machines.js'
import { Program, requirePrograms } from './program.js'

/** nginx as a gRPC proxy, the way a Kubernetes ingress runs it. It has its default limits, but less patience with quiet streams. */

requirePrograms('nginx')
t.setTimeout(300_000)

const configuration = (directory: string): string => `
  daemon off;
  pid ${directory}/nginx.pid;
  error_log stderr notice;
  events { worker_connections 4096; }
  http {
    access_log off;
    upstream kvorum { server 10.0.0.1:2379; server 10.0.0.2:2379; server 10.0.0.3:2379; }
    server {
      listen ${HERE}:2379 http2;
      location / { grpc_pass grpc://kvorum; grpc_read_timeout 5s; }
    }
  }`

const WATCHES = 300
const WRITES = 5_000

t.test('many watches and many writes of one client pass', async t => {
  const { directory } = await startMembers(t)
  const file = join(directory, 'nginx.conf')
  writeFileSync(file, configuration(directory))
  const nginx = Program.start(t, ['nginx', '-c', file])
  await nginx.logged(/start worker process/, 0)
  // Without a session, every write that a broken stream loses would fail.
  const db = await connect({ endpoints: `http://${HERE}:2379`, exactlyOnce: false })
  t.teardown(() => db.close())
  const watches = Array.from({ length: WATCHES }, () => db.watch('last'))
  await Promise.all(watches.map(({ started }) => started))

  let written = 0
  const write = async (): Promise<void> => {
    while (written++ < WRITES) await db.put('k', Buffer.alloc(1_000))
  }
  await Promise.all(Array.from({ length: 64 }, write))
  t.equal((await db.get('k'))?.version, WRITES)
  t.notMatch(nginx.log, /too large/)

  await nginx.logged(/upstream timed out/, 0)
  const { revision } = await db.put('last', 'v')
  const events = await Promise.all(watches.map(watch => watch[Symbol.asyncIterator]().next()))
  t.ok(
    events.every(({ value }) => value?.revision === revision),
    'the watches outlive their streams',
  )
})
