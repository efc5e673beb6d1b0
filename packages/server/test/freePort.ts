import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'

const HOST = '127.0.0.1'

/** Below the ports that the system hands out for `listen(0)` and for outgoing connections. */
const PORT_LOW = 16_000
const PORT_HIGH = 20_000

/** A loopback port that stays free for the caller, even while its server is down. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = PORT_LOW + Math.floor(Math.random() * (PORT_HIGH - PORT_LOW))
    try {
      await claim(port)
      return port
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    }
  }
}

/** The UDP port of the same number is the lock that keeps other tests away. It is held until this process ends. */
async function claim(port: number): Promise<void> {
  await once(createSocket('udp4').bind(port, HOST).unref(), 'listening')
  const server = createServer().listen(port, HOST)
  await once(server, 'listening')
  await once(server.close(), 'close')
}
