import { getEventListeners } from 'node:events'
import t from 'tap'
import type { InProcessCalls } from '@kvorum/protocol'
import { METHODS } from '#src/method.js'
import { settingsOf } from '#src/options.js'
import { openEndpoints } from '#src/servers/open.js'
import { Transport } from '#src/transport.js'

t.test('a stream to a server in this process is forgotten when its reader leaves the loop', async t => {
  let cancels = 0
  const server: InProcessCalls = {
    unary: () => () => undefined,
    stream: (_path, _fields, reader) => ({
      send: () => reader.message(new Uint8Array(), () => undefined),
      halfClose: () => undefined,
      cancel: () => void cancels++,
    }),
  }
  const options = { endpoints: 'this-process' }
  const settings = settingsOf(options)
  const endpoints = openEndpoints(options, settings, new Map([['this process', () => server]]))
  const transport = new Transport(settings, endpoints, undefined)
  t.teardown(() => transport.close())
  // As the renewal of a write session does.
  const { stream } = await transport.stream(METHODS.leaseKeepAlive)
  stream.write({ ID: 1n })
  for await (const _ of stream) break
  stream.cancel()
  t.equal(cancels, 1)
  t.equal(getEventListeners(transport.closing, 'abort').length, 0)
})
