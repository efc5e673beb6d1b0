import t from 'tap'

/** What the ports do for clients, with their sockets on the connection thread. */
process.env.KVORUM_TEST_FLAGS = '--connection-thread'
await import('./port.test.js')
await import('./tls.test.js')
await import('./grpc.test.js')
await import('./websocket.test.js')
await import('./http2.test.js')
await import('./floods.test.js')
await import('./listening.test.js')

// Each file has set a time limit for itself alone.
t.setTimeout(900_000)
