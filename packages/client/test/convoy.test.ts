import { codec, type pb } from '@kvorum/protocol'
import t, { type Test } from 'tap'
import { connect, type KvorumClient } from '@kvorum/client'
import { FakeServer } from './fakeServer.js'

const RANGE = 'etcdserverpb.KV/Range'
const header = { cluster_id: 1n, member_id: 2n, revision: 7, raft_term: 3 }
const response = codec('etcdserverpb.RangeResponse').encode({ header })

interface Three {
  readonly db: KvorumClient
  /** How many of these calls each server got on its stream. It tries again until all go by a stream. */
  readonly share: (calls: number, call: () => Promise<unknown>) => Promise<number[]>
}

async function threeServers(t: Test): Promise<Three> {
  const servers = await Promise.all([0, 1, 2].map(() => FakeServer.start(t)))
  let piped = [0, 0, 0]
  let alone = [0, 0, 0]
  servers.forEach((server, at) => {
    server.unary(RANGE, () => (alone[at]!++, { header }))
    server.duplex('kvorum.v1.Pipe/Open', stream => {
      stream.write({ calls_max: 1_000 })
      stream.on('data', ({ calls }: pb.PipeRequest) => {
        piped[at]! += calls.length
        stream.write({ answers: calls.map(({ number }) => ({ number, response })) })
      })
      stream.on('end', () => stream.end())
    })
  })
  const db = await connect({ endpoints: servers.map(({ endpoint }) => endpoint), exactlyOnce: false })
  t.teardown(() => db.close())
  const share: Three['share'] = async (calls, call) => {
    do {
      piped = [0, 0, 0]
      alone = [0, 0, 0]
      await Promise.all(Array.from({ length: calls }, call))
    } while (alone.some(count => count > 0))
    return piped
  }
  // Ranges go to each server in turn, once it is connected.
  while ((await share(30, () => db.range({ prefix: 'k' }))).includes(0));
  return { db, share }
}

t.test('reads of single keys that begin together go to one server, and each server has its turn', async t => {
  const { db, share } = await threeServers(t)
  const asked = new Set<number>()
  for (let round = 0; round < 100 && asked.size < 3; round++) {
    const counts = await share(30, () => db.get('k'))
    t.strictSame(
      counts.toSorted((a, b) => a - b),
      [0, 0, 30],
    )
    asked.add(counts.indexOf(30))
  }
  t.equal(asked.size, 3)
})

t.test('a flood of them is spread, and so are ranges, which may be a lot of work', async t => {
  const { db, share } = await threeServers(t)
  t.strictSame(await share(384, () => db.get('k')), [128, 128, 128])
  t.strictSame(await share(30, () => db.range({ prefix: 'k' })), [10, 10, 10])
})
