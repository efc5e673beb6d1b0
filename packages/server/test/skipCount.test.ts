import t from 'tap'
import type { ClientRequest } from '@kvorum/model'
import { bytes, Caller } from './caller.js'
import { until } from './harness.js'
import { ask, withHistory } from './keys.js'

const KEYS = ['a', 'b', 'c', 'm', 'n', 'z']
const ALL = { key: Uint8Array.of(0), range_end: Uint8Array.of(0) }

const isCounting = (request: ClientRequest): boolean =>
  request.kind === 'read' &&
  request.op.kind === 'range' &&
  (request.op.countOnly || request.countsAll === true)

// With several shards, two of them are empty.
for (const flags of [[], ['--initial-split-keys=d,e,o,zz']]) {
  t.test(`pages of a range without a count ${flags.join()}`, async t => {
    await using server = await withHistory(...flags)
    const caller = new Caller(server)
    t.teardown(() => caller.client.close())
    const { node } = server.server
    await until(() => node.status().ready, 'all shards')
    for (const key of KEYS) await caller.call('etcdserverpb.KV/Put', { key: bytes(key) })
    const requested = t.capture(node, 'request', node.request.bind(node))
    const asked = t.capture(node, 'ask', node.ask.bind(node))
    const hasCounted = (): boolean => [...requested(), ...asked()].some(({ args }) => isCounting(args[0]))

    for (let limit = 1; limit <= KEYS.length + 1; limit++) {
      const page = await caller.call('etcdserverpb.KV/Range', { ...ALL, limit, skip_count: true })
      const keys = page.kvs.map(({ key }) => Buffer.from(key).toString())
      t.strictSame({ keys, more: page.more }, { keys: KEYS.slice(0, limit), more: limit < KEYS.length })
      const { body } = await ask(server, 'GET', `/?prefix&limit=${limit}`)
      t.equal(typeof body?.['cursor'] === 'string', limit < KEYS.length, 'over HTTP')
    }
    t.notOk(hasCounted(), 'nothing beyond the limit was counted')

    t.match(await caller.call('etcdserverpb.KV/Range', { ...ALL, limit: 2 }), {
      more: true,
      count: KEYS.length,
    })
    t.ok(hasCounted(), 'unlike without the flag')
  })
}
