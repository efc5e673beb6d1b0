import t from 'tap'
import { KvorumError } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '#src/connection.js'
import { Lag } from '#src/mirror/lag.js'
import { mirror, type MirrorPlan } from '#src/mirror/mirror.js'
import { run } from '#src/run.js'
import { pair, record } from './fakes.js'

const RANGE = 'etcdserverpb.KV/Range'
const PLAN: MirrorPlan = {
  range: { key: Buffer.from('a'), range_end: Buffer.from('b') },
  from: 0,
  opsMax: 2,
  target: key => Buffer.concat([Buffer.from('x'), key.subarray(1)]),
}

const put = (key: string, revision: string): object => ({ kv: pair(key, 'v', { mod_revision: revision }) })

/** What the destination was asked to do, a transaction each. */
async function mirrored(plan: MirrorPlan, watch: readonly object[], fail: readonly Error[] = []) {
  const source = record({
    answers: { [RANGE]: { kvs: [pair('a1', '1'), pair('a2', '2'), pair('a3', '3')] } },
    watch,
  })
  const writes: string[] = []
  const failures = [...fail]
  const call = async (
    _: string,
    request: { success: { request_put?: { key: Buffer }; request_delete_range?: { key: Buffer } }[] },
  ) => {
    const failure = failures.shift()
    if (failure !== undefined) throw failure
    writes.push(
      request.success
        .map(
          op =>
            `${op.request_put === undefined ? '-' : '+'}${(op.request_put ?? op.request_delete_range)!.key.toString()}`,
        )
        .join(' '),
    )
    return {}
  }
  const connection = await source.io.connect({ endpoints: [] } as never)
  let told = ''
  let cause: unknown
  const end = mirror(connection, { call } as unknown as Connection, plan, {
    copied: keys => (told += `${keys} `),
    again: async (reason, failures) => void (told += `${reason} (${failures}) `),
  }).then(
    () => 'ended',
    (error: unknown) => {
      cause = (error as Error).cause
      return (error as Error).message
    },
  )
  return { writes, end: await end, cause, told, asked: source.calls }
}

t.test('what is there, then the changes, revision by revision', async t => {
  const events = [put('a1', '8'), { type: 'DELETE', ...put('a2', '8') }, put('a3', '8'), put('a4', '9')]
  const found = await mirrored(PLAN, [{ events }])
  t.strictSame(found.writes, ['+x1 +x2', '+x3', '+x1 -x2', '+x3', '+x4'])
  t.match(found.asked, [
    { name: RANGE, request: { key: PLAN.range.key, range_end: PLAN.range.range_end, revision: 0 } },
    { name: 'watch', request: { start_revision: 8 } },
  ])
  t.equal(found.told, '2 1 2 1 1 ')
})

t.test('from a revision on, only the changes', async t => {
  const { writes, asked } = await mirrored({ ...PLAN, from: 5 }, [{ events: [put('a1', '6')] }])
  t.strictSame(writes, ['+x1'])
  t.match(asked, [{ name: 'watch', request: { start_revision: 5 } }])
})

t.test('a write whose fate is unknown is sent again; a refused one ends the mirror', async t => {
  const lost = new KvorumError('ERR_KV_TIMEOUT', 'timed out', { outcome: 'unknown' })
  const again = await mirrored({ ...PLAN, from: 5 }, [{ events: [put('a1', '6')] }], [lost, lost])
  t.strictSame(again.writes, ['+x1'])
  t.equal(again.told, 'timed out (1) timed out (2) 1 ')
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'permission denied')
  const refused = await mirrored({ ...PLAN, from: 5 }, [{ events: [put('a1', '6')] }], [denied])
  t.equal(refused.end, 'The destination refused to write the key "x1".')
  t.equal((refused.cause as Error).message, 'permission denied')
  const compacted = await mirrored({ ...PLAN, from: 5 }, [{ canceled: true, compact_revision: '7' }])
  t.match(compacted.end, /the changes before revision 7 have been compacted/)
  t.match(compacted.end, /--name and --replace/, 'a plain restart would miss the deletions')
})

t.test('the destination has flags of its own', async t => {
  const line =
    'make-mirror there:1 --endpoints here:1 --user a:b --dest-user c:d --dest-cacert ca --prefix m/'
  const recorder = record({ answers: { [RANGE]: {} } })
  t.equal(await run(recorder.io, [...line.split(' '), '--no-dest-prefix']), 1)
  t.match(recorder.connects, [
    { endpoints: ['here:1'], auth: { username: 'a', password: 'b' }, tls: null },
    { endpoints: ['there:1'], auth: { username: 'c', password: 'd' }, tls: { caFile: 'ca' } },
  ])
  t.match(recorder.calls, [
    { request: { key: Buffer.from('m/'), range_end: Buffer.from('m0') } },
    { name: 'watch' },
  ])
  const both = record()
  t.equal(await run(both.io, ['make-mirror', 'a:1', '--dest-prefix=x', '--no-dest-prefix']), 128)
  t.match(both.err(), /cannot be combined/)
})

t.test('a mirror that works off a backlog is as old as what it has copied', async t => {
  const lag = new Lag()
  for (const revision of [10, 20, 30]) lag.saw({ revision, at: revision * 1000 })
  t.equal(lag.reached(9), null)
  t.strictSame(lag.reached(25), { revision: 20, at: 20_000 })
  t.equal(lag.reached(29), null)
  t.strictSame(lag.reached(30), { revision: 30, at: 30_000 })
})

t.test('an empty destination does not mean the default endpoint', async t => {
  const { io, err, connects } = record()
  t.equal(await run(io, ['make-mirror', '', '--endpoints=here:1', '--name=m', '--replace']), 128)
  t.match(err(), /the destination is empty/)
  t.strictSame(connects, [])
})

t.test('a key that would be empty in the destination is skipped', async t => {
  const events = [put('m/', '8'), put('m/b', '8'), { type: 'DELETE', ...put('m/', '9') }]
  const { io, calls, err } = record({
    answers: { [RANGE]: { kvs: [pair('m/', '1'), pair('m/a', '2')] } },
    watch: [{ events }],
  })
  await run(io, ['make-mirror', 'there:1', '--endpoints=here:1', '--prefix=m/', '--no-dest-prefix'])
  const ops = calls.flatMap(({ request }) => (request as Partial<pb.TxnRequest>).success ?? [])
  const keys = ops.map(op => Buffer.from((op.request_put ?? op.request_delete_range)!.key).toString())
  t.strictSame(keys, ['a', 'b'])
  t.equal(err(), 'The key "m/" is not copied, because it would be empty without its prefix.')
})

t.test('a mirror starts, with a warning, if it cannot tell whether the clusters are the same', async t => {
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'permission denied')
  const { io, calls, err } = record({ answers: { 'etcdserverpb.Lease/LeaseGrant': denied } })
  await run(io, ['make-mirror', 'there:1', '--endpoints=here:1'])
  t.match(err(), /Could not check that the destination is another cluster \(permission denied\)/)
  t.equal(calls.at(-1)?.name, 'watch')
})

t.test('large values are copied over a link that is too slow for a hundred of them at once', async t => {
  const stored = Array.from({ length: 100 }, (_, i) => ({
    key: Buffer.from(`a${100 + i}`),
    value: Buffer.alloc(256 * 1024),
  }))
  for (const flags of [[], ['--name=m']]) {
    const { io, err } = record()
    const copied = new Set<string>()
    const read = ({ key, limit }: pb.RangeRequest): object => {
      const rest = stored.filter(kv => Buffer.compare(kv.key, key) >= 0)
      if (Math.min(limit, rest.length) > 20) throw new KvorumError('ERR_KV_DEADLINE_EXCEEDED', 'too slow')
      return { header: { revision: 7 }, kvs: rest.slice(0, limit), more: rest.length > limit }
    }
    const connect: typeof io.connect = async options => {
      const connection = await io.connect(options)
      const call = async (name: typeof RANGE, request: pb.RangeRequest & pb.TxnRequest): Promise<object> => {
        if (options.endpoints[0] === 'source:1' && name === RANGE) return read(request)
        if (!name.endsWith('Txn')) return connection.call(name, request)
        for (const op of request.success) copied.add(Buffer.from(op.request_put!.key).toString())
        return { succeeded: true }
      }
      return { ...connection, call } as Connection
    }
    await run({ ...io, connect }, ['make-mirror', 'there:1', '--endpoints=source:1', ...flags])
    t.equal(stored.filter(({ key }) => copied.has(key.toString())).length, 100, err())
  }
})
