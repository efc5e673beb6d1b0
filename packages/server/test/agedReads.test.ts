import { ok } from '@kvorum/model'
import t from 'tap'
import { bytes, withServer } from './caller.js'

t.test('a read with a bounded age says how old its answer may be', t =>
  withServer(t, async (caller, { node }) => {
    const request = node.request.bind(node)
    node.request = async (asked, options) => {
      const result = await request(asked, options)
      return result.ok
        ? ok({ body: result.value.body, header: { ...result.value.header, ageMs: 700 } })
        : result
    }
    for (const [title, end] of [
      ['one key', ''],
      ['a range', 'z'],
    ] as const) {
      const message = { key: bytes('a'), range_end: bytes(end), max_age_ms: 1_000 }
      t.equal((await caller.call('etcdserverpb.KV/Range', message)).header?.age_ms, 700, title)
    }
  }),
)
