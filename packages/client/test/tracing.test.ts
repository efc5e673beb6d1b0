import t from 'tap'
import { status, type Metadata } from '@grpc/grpc-js'
import { connect, RawClient, type SpanOptions, type Tracer } from '@kvorum/client'
import { FakeServer } from './fakeServer.js'

const PUT = 'etcdserverpb.KV/Put'

interface Noted {
  readonly name: string
  readonly kind: number
  readonly attributes: Record<string, string | number>
  status: object | null
  ends: number
}

function tracerOf(traceId = 'a'.repeat(32), state = '') {
  const spans: Noted[] = []
  const tracer: Tracer = {
    startSpan: (name: string, { kind, attributes }: SpanOptions) => {
      const span: Noted = { name, kind, attributes: { ...attributes }, status: null, ends: 0 }
      spans.push(span)
      const spanId = `${spans.length}`.padStart(16, '0')
      return {
        spanContext: () => ({ traceId, spanId, traceFlags: 1, traceState: { serialize: () => state } }),
        setAttributes: more => Object.assign(span.attributes, more),
        setStatus: told => (span.status = told),
        end: () => span.ends++,
      }
    },
  }
  return { spans, tracer }
}

t.test('a call is a span, and the server hears of it', async t => {
  const server = await FakeServer.start(t)
  const heard: Metadata[] = []
  server.unary(PUT, (_, metadata) => (heard.push(metadata), { header: { revision: 2 } }))
  const { spans, tracer } = tracerOf('a'.repeat(32), 'x=1')
  const db = await connect({ endpoints: server.endpoint, tracer })
  t.teardown(() => db.close())
  await db.put('k', 'v')
  const port = Number(new URL(server.endpoint).port)
  t.match(spans, [
    {
      name: PUT,
      kind: 2,
      ends: 1,
      status: null,
      attributes: {
        'rpc.system': 'grpc',
        'rpc.service': 'etcdserverpb.KV',
        'rpc.method': 'Put',
        'rpc.grpc.status_code': 0,
        'server.address': '127.0.0.1',
        'server.port': port,
      },
    },
  ])
  t.same(heard[0]!.get('traceparent'), [`00-${'a'.repeat(32)}-0000000000000001-01`])
  t.same(heard[0]!.get('tracestate'), ['x=1'])

  server.unary(PUT, () => ({ code: status.NOT_FOUND, details: 'etcdserver: requested lease not found' }))
  await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_LEASE_NOT_FOUND' })
  t.match(spans[1], {
    ends: 1,
    status: { code: 2, message: 'etcdserver: requested lease not found' },
    attributes: { 'rpc.grpc.status_code': 5, 'error.type': 'ERR_KV_LEASE_NOT_FOUND' },
  })
  await t.rejects(db.put('', 'v'))
  t.equal(spans.length, 2, 'what is not sent is no call')
})

function fail(): never {
  throw new Error('the exporter is broken')
}

for (const broken of ['startSpan', 'spanContext', 'setAttributes', 'setStatus', 'end'])
  t.test(`a tracer whose ${broken} throws does not change the result of a call`, async t => {
    const server = await FakeServer.start(t)
    const fault = { [broken]: fail }
    const working = tracerOf().tracer
    const tracer: Tracer = {
      startSpan: (...given) => ({ ...working.startSpan(...given), ...fault }),
      ...fault,
    }
    await using db = await connect({ endpoints: server.endpoint, tracer })
    server.unary(PUT, () => ({ header: { revision: 2 } }))
    t.match(await db.put('k', 'v'), { revision: 2 })
    server.unary(PUT, () => ({ code: status.NOT_FOUND, details: 'etcdserver: requested lease not found' }))
    await t.rejects(db.put('k', 'v'), { code: 'ERR_KV_LEASE_NOT_FOUND' })
  })

t.test('without a trace there is nothing to tell', async t => {
  const server = await FakeServer.start(t)
  const heard: Metadata[] = []
  server.unary(PUT, (_, metadata) => (heard.push(metadata), {}))
  const { spans, tracer } = tracerOf('0'.repeat(32))
  const raw = new RawClient({ endpoints: server.endpoint, tracer })
  t.teardown(() => raw.close())
  await raw.call(PUT, { key: Buffer.from('k') })
  t.same(heard[0]!.get('traceparent'), [])
  t.equal(spans.length, 1)
})
