import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { connect, systemClock, type Clock } from '@kvorum/client'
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

async function startProxy(t: Test): Promise<{ nginx: Program; command: string[] }> {
  const { directory } = await startMembers(t)
  const file = join(directory, 'nginx.conf')
  writeFileSync(file, configuration(directory))
  const command = ['nginx', '-c', file]
  const nginx = Program.start(t, command)
  await nginx.logged(/start worker process/, 0)
  return { nginx, command }
}

t.test('many watches and many writes of one client pass', async t => {
  const { nginx } = await startProxy(t)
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

t.test('quiet watches keep their streams, and resume past a compaction', async t => {
  const { nginx, command } = await startProxy(t)
  const endpoints = `http://${HERE}:2379`
  // This nginx is 12 times less patient than usual.
  const clock: Clock = { ...systemClock, timer: (ms, callback) => systemClock.timer(ms / 12, callback) }
  const db = await connect({ endpoints, clock, timeoutMs: 120_000, attemptTimeoutMs: 60_000 })
  t.teardown(() => db.close())
  const opened = Array.from({ length: 20 }, () => db.watch('quiet', { progress: true }))
  // A watch that starts after the first put never reports progress up to it.
  await Promise.all(opened.map(({ started }) => started))
  const watches = opened.map(watch => watch.batches())
  const progressTo = async (revision: number): Promise<void> => {
    for (const batches of watches) while ((await batches.next()).value!.revision < revision);
  }
  // Each round waits for a progress request, so together they outlast the proxy's patience.
  let revision = 0
  for (let round = 0; round < 5; round++) {
    revision = (await db.put('busy', 'v')).revision
    await progressTo(revision)
  }
  t.notMatch(nginx.log, /timed out/)

  await db.compact(revision)
  await nginx.stop()
  Program.start(t, command)
  const put = await db.put('quiet', 'v')
  for (const batches of watches)
    t.match((await batches.next()).value, { events: [{ revision: put.revision }] })
})
