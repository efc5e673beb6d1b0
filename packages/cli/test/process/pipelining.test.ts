import t, { type Test } from 'tap'
import { compare, connect, KvorumError, op, type Keyspace, type KvorumClient } from '@kvorum/client'
import { Cluster } from './cluster.js'
import { RealEtcd, skipWithoutEtcd, temporaryDirectory } from './realEtcd.js'

/** A program sees no difference between calls that share a stream and calls that go by themselves. */

t.setTimeout(300_000)

const SERVERS: readonly [string, string | false, (t: Test) => Promise<readonly string[]>][] = [
  ['kvorum', false, async t => (await Cluster.start(t, { nodes: 3 })).endpoints],
  [
    'etcd, which has no such stream',
    skipWithoutEtcd,
    async t => [(await (await RealEtcd.create(t, `${temporaryDirectory(t)}/data`)).start()).endpoint],
  ],
]

for (const [name, skip, start] of SERVERS)
  t.test(`the same answers from ${name}`, { skip }, async t => {
    const endpoints = await start(t)
    const seen: unknown[] = []
    for (const pipelining of [true, false]) {
      const db = await connect({ endpoints, pipelining })
      t.teardown(() => db.close())
      // A node that connects late gets one read per round until its stream opens, so that may take many rounds.
      for (let tries = 0; tries < 20; tries++) {
        for (let i = 0; i < 10; i++) await Promise.all(Array.from({ length: 100 }, () => db.get('none')))
        if (name !== 'kvorum' || (await streams(endpoints)) === 3) break
      }
      seen.push(await answers(db, db.namespace(pipelining ? 'a/' : 'b/')))
      if (name === 'kvorum') t.equal(await streams(endpoints), 3, 'one to each node, and none without it')
    }
    t.strictSame(seen[0], seen[1])
  })

/** Streams that were ever opened. */
async function streams(endpoints: readonly string[]): Promise<number> {
  const line =
    /^grpc_server_started_total\{(?=.*grpc_method="Open").*grpc_service="kvorum\.v1\.Pipe".*\} (\d+)$/m
  const texts = await Promise.all(
    endpoints.map(async endpoint => (await fetch(`${endpoint}/metrics`)).text()),
  )
  return texts.filter(text => Number(line.exec(text)?.[1] ?? 0) > 0).length
}

/** Of all kinds of calls, many at a time; revisions are told from the first one on. */
async function answers(db: KvorumClient, keys: Keyspace): Promise<unknown> {
  const { revision: base } = await keys.put('first', '0')
  const many = Array.from({ length: 100 }, (_, i) => i)
  const puts = await Promise.all(many.map(i => keys.put(`many/${i}`, `value ${i}`)))
  const large = 'large'.repeat(100_000)
  await keys.put('large', large)
  const last = (await keys.put('last', '1')).revision
  const refusals = await Promise.all([
    refused(keys.put('k', 'v', { lease: 99n })),
    refused(keys.put('none', '', { keepValue: true })),
    refused(keys.get('first', { revision: last + 1_000 })),
    refused(keys.txn({ success: [op.put('twice', '1'), op.put('twice', '2')] })),
    refused(keys.put('k', 'x'.repeat(3_000_000))),
  ])
  const gone = AbortSignal.abort(new Error('given up'))
  const aborted = await keys.put('k', 'v', { signal: gone }).catch((error: Error) => error.message)
  const [gets, all, txn, previous] = await Promise.all([
    Promise.all(many.map(async i => (await keys.get(`many/${i}`))?.text())),
    keys.range({ prefix: 'many/' }, { order: 'descending' }),
    keys.txn({
      compares: [compare.missing('first')],
      failure: [op.get('first'), op.range({ prefix: 'la' })],
    }),
    keys.put('first', '1', { prevKv: true }),
  ])
  const deleted = await keys.delete({ prefix: 'many/1' }, { prevKv: true })
  return {
    revisions: [...puts.map(({ revision }) => revision - base)].sort((a, b) => a - b),
    steps: [last, previous.revision, deleted.revision].map(revision => revision - base),
    refusals,
    aborted,
    gets,
    names: all.entries.map(entry => [entry.name, entry.text(), entry.version]),
    counts: [all.count, all.more, deleted.deleted, deleted.previous.length],
    txn: [txn.succeeded, txn.results.map(({ kind }) => kind)],
    previous: previous.previous?.text(),
    large: (await keys.get('large'))?.text() === large,
    count: await db.count({ prefix: 'none' }),
  }
}

async function refused(call: Promise<unknown>): Promise<unknown> {
  const error = await call.then(
    () => null,
    (caught: unknown) => caught,
  )
  if (!(error instanceof KvorumError)) throw new Error(`no refusal, but ${String(error)}`)
  const { code, message, outcome, retryable, grpcStatus } = error
  return { code, message, outcome, retryable, grpcStatus }
}
