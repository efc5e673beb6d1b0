import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { Metadata } from '@grpc/grpc-js'
import { ExportResultCode, type ExportResult } from '@opentelemetry/core'
import t from 'tap'
import { LIMITS } from '@kvorum/model'
import { SILENT, type Logger } from '@kvorum/server'
import { Collector } from '#src/tracing/collector.js'
import { openTracing } from '#src/tracing/tracing.js'
import { bytes, Caller } from './caller.js'
import { refusal, run } from './configuration.js'
import { freePort } from './freePort.js'
import { running, until, type Running } from './harness.js'
import { collectTraces, type HeardSpan } from './traceCollector.js'

const TRACE = '0af7651916cd43dd8448eb211c80319c'
const PARENT = 'b7ad6b7169203331'

/** Of a caller whose own span is sampled, or is not. */
function metadataOf(flags: '00' | '01'): Metadata {
  const metadata = new Metadata()
  metadata.set('traceparent', `00-${TRACE}-${PARENT}-${flags}`)
  metadata.set('tracestate', 'vendor=value')
  return metadata
}

/** What the collector has heard once a server with these flags has been used and has stopped. */
async function traced(
  flags: string[],
  work: (caller: Caller, server: Running) => Promise<unknown>,
): Promise<readonly HeardSpan[]> {
  await using collector = await collectTraces()
  const tracing = ['--enable-distributed-tracing', `--distributed-tracing-address=${collector.address}`]
  {
    await using server = await running([...tracing, ...flags])
    const caller = new Caller(server)
    try {
      await work(caller, server)
    } finally {
      caller.client.close()
    }
  }
  return collector.spans
}

const put = (caller: Caller, metadata?: Metadata) =>
  caller.call('etcdserverpb.KV/Put', { key: bytes('k'), value: bytes('v') }, metadata)
const range = (caller: Caller, metadata?: Metadata) =>
  caller.call('etcdserverpb.KV/Range', { key: bytes('k') }, metadata)

async function watch(caller: Caller, { node }: Running, metadata: Metadata): Promise<void> {
  const stream = caller.open('etcdserverpb.Watch/Watch', metadata)
  stream.send({ create_request: { key: bytes('k') } })
  await until(() => stream.got.length > 0, 'the watch is created')
  stream.call.cancel()
  await until(() => [...node.streams].every(({ closed }) => closed), 'the server has heard of its end')
}

for (const transport of ['own', 'grpc-js'])
  t.test(`calls of a caller that is traced (${transport})`, async t => {
    const spans = await traced([`--grpc-transport=${transport}`, '--name=n1'], async (caller, server) => {
      const { node } = server
      node.stages = { replicate: 3, apply: 2 }
      await put(caller, metadataOf('01'))
      node.stages = {}
      await range(caller, metadataOf('01'))
      await caller.call('etcdserverpb.KV/Txn', { compare: [], success: [], failure: [] }, metadataOf('01'))
      await watch(caller, server, metadataOf('01'))
      await range(caller)
      await range(caller, metadataOf('00'))
    })
    const calls = spans.filter(({ parent }) => parent === PARENT)
    t.strictSame(
      calls.map(({ name }) => name),
      ['KV/Put', 'KV/Range', 'KV/Txn', 'Watch/Watch'].map(name => `etcdserverpb.${name}`),
    )
    for (const span of spans) t.match(span, { trace: TRACE, state: 'vendor=value', failed: false }, span.name)
    const [first] = calls
    t.strictSame(first!.attributes, {
      'rpc.system': 'grpc',
      'rpc.service': 'etcdserverpb.KV',
      'rpc.method': 'Put',
      'client.address': '127.0.0.1',
      'rpc.grpc.status_code': 0,
    })
    t.match(first!.resource, {
      'service.name': 'etcd',
      'service.instance.id': 'n1',
      'service.version': /^\d+\.\d+\.\d+/,
    })
    const stages = spans.filter(({ parent, name }) => parent === first!.id && !name.endsWith('code'))
    t.strictSame(
      stages.map(({ name, ms }) => [name, Math.round(ms)]),
      [
        ['replicate', 3],
        ['apply', 2],
      ],
    )
  })

t.test('every call, without a caller that is traced', async t => {
  const flags = ['--distributed-tracing-sampling-rate=1000000', '--distributed-tracing-service-name=store']
  const spans = await traced([...flags, '--distributed-tracing-instance-id=i'], async (caller, server) => {
    await put(caller)
    await range(caller, metadataOf('00'))
    server.node.refusal = 'noLeader'
    await t.rejects(range(caller))
    server.node.refusal = null
    await fetch(`${server.url}/v3/kv/range`, {
      method: 'POST',
      headers: { traceparent: `00-${TRACE}-${PARENT}-01` },
      body: '{"key":"aw=="}',
    })
  })
  const calls = spans.filter(({ attributes }) => 'rpc.method' in attributes)
  t.match(calls, [
    { name: 'etcdserverpb.KV/Put', parent: '', failed: false },
    { name: 'etcdserverpb.KV/Range', parent: '', failed: true, attributes: { 'rpc.grpc.status_code': 14 } },
    { name: 'etcdserverpb.KV/Range', parent: PARENT, trace: TRACE, failed: false },
  ])
  t.equal(calls.length, 3)
  t.match(calls[0]!.resource, { 'service.name': 'store', 'service.instance.id': 'i' })
  t.not(calls[0]!.trace, calls[1]!.trace)
})

/** The lines of a log that are warnings, or tell that one is over. */
function listener() {
  const lines: string[] = []
  const note = (_fields: object, message: string): void => void lines.push(message)
  return { lines, logger: { ...SILENT, info: note, warn: note } satisfies Logger }
}

t.test('a collector that is away', async t => {
  const { lines, logger } = listener()
  const flags = ['--enable-distributed-tracing', '--distributed-tracing-sampling-rate=1000000']
  {
    const address = `--distributed-tracing-address=127.0.0.1:${await freePort()}`
    await using server = await running([...flags, address], { logger })
    const caller = new Caller(server)
    await Promise.all(Array.from({ length: 600 }, () => put(caller)))
    caller.client.close()
  }
  t.equal(lines.filter(line => line.startsWith('the collector is not accepting traces')).length, 1)
})

t.test('a server that stops sends all that waits', async t => {
  await using collector = await collectTraces()
  const { lines, logger } = listener()
  const flags = ['--enable-distributed-tracing', '--distributed-tracing-sampling-rate=1000000']
  const { config } = run([...flags, `--distributed-tracing-address=${collector.address}`])
  const tracing = (await openTracing(config.tracing, logger))!
  const call = { service: 's', method: 'm', type: 'unary' } as const
  for (let i = 0; i < LIMITS.spansWaitingMax; i++)
    tracing.begin(call, { traceparent: '', tracestate: '', host: '' })!.end({ code: 0, message: '' }, [])
  await tracing.close()
  await until(() => collector.spans.length === LIMITS.spansWaitingMax, 'all spans are heard')
  t.strictSame(lines, [])
})

t.test('the log is told when the collector goes, and when it is back', async t => {
  const { lines, logger } = listener()
  let now = 0
  let isThere = false
  let asked = 0
  const exporter = {
    export: (_spans: unknown, done: (result: ExportResult) => void): void => {
      asked++
      done({ code: isThere ? ExportResultCode.SUCCESS : ExportResultCode.FAILED })
    },
    shutdown: () => Promise.resolve(),
  }
  const collector = new Collector('c:1', exporter, logger, () => now)
  const send = (): void => collector.export([], ({ code }) => t.equal(code, ExportResultCode.SUCCESS))
  send()
  send()
  t.equal(asked, 1, 'it is left alone for a while')
  now = 5000
  send()
  t.equal(asked, 2)
  t.equal(lines.length, 1)
  isThere = true
  now = 10_000
  send()
  send()
  t.equal(asked, 4)
  t.match(lines, [/^the collector is not accepting traces/, /^the collector is accepting traces again/])
  t.equal(lines.length, 2)
})

t.test('settings', async t => {
  const on = '--enable-distributed-tracing'
  t.equal(run(['--experimental-distributed-tracing-sampling-rate=5']).config.tracing, null)
  t.strictSame(run(['--experimental-enable-distributed-tracing', '--name=a']).config.tracing, {
    collector: 'localhost:4317',
    serviceName: 'etcd',
    instanceId: 'a',
    samplesPerMillion: 0,
  })
  const collectorOf = (address: string) =>
    run([on, `--distributed-tracing-address=${address}`]).config.tracing?.collector
  t.equal(collectorOf('http://Collector:4317'), 'collector:4317')
  t.equal(collectorOf('[::1]:4317'), '[::1]:4317')
  t.equal(collectorOf(''), 'localhost:4317')
  for (const address of ['collector', 'https://collector:4317', 'collector:4317/v1/traces'])
    t.match(
      refusal([on, `--distributed-tracing-address=${address}`]),
      /^--distributed-tracing-address must be the host and port of a collector/,
    )
  t.match(refusal(['--distributed-tracing-sampling-rate=1000001']), /from 0 to 1000000/)
})

t.test('a collector that takes connections and never answers is given up when the server stops', async t => {
  const silent = createServer(socket => void socket.on('error', () => undefined).resume())
  silent.listen(0, '127.0.0.1')
  await once(silent, 'listening')
  t.teardown(() => silent.close())
  const { port } = silent.address() as AddressInfo
  const errors: unknown[] = []
  const note = (fields: object): void => void errors.push((fields as { error?: string }).error)
  const { config } = run(['--enable-distributed-tracing', `--distributed-tracing-address=127.0.0.1:${port}`])
  const tracing = (await openTracing(config.tracing, { ...SILENT, warn: note }))!
  const caller = { traceparent: `00-${TRACE}-${PARENT}-01`, tracestate: '', host: '' }
  tracing.begin({ service: 's', method: 'm', type: 'unary' }, caller)!.end({ code: 0, message: '' }, [])
  await tracing.close()
  await until(() => errors.length > 0, 'the exporter gives up')
  t.match(errors, [/UNAVAILABLE/], 'because it was cut off, not because its time was over')
})
