import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import { freePorts } from '../process/cluster.js'

const HOST = '127.0.0.1'

/** A TCP load balancer for one server on the loopback. */
export interface Relay {
  readonly url: string
  /** Closes all connections; new ones go to this server. */
  pointAt(url: string): void
  /** Passes on the next request that contains this text, and drops all answers on its connection. */
  loseAnswerTo(text: string): Promise<void>
}

export async function relayTo(t: Test, url: string): Promise<Relay> {
  const sockets = new Set<Socket>()
  let target = url
  let loss: { readonly text: string; readonly done: () => void } | null = null
  const server = createServer({ noDelay: true }, client => {
    const member = connect({ host: HOST, port: Number(new URL(target).port), noDelay: true })
    for (const [from, to] of [
      [client, member],
      [member, client],
    ] as const) {
      sockets.add(from)
      from.on('error', () => undefined).pipe(to)
      from.on('close', () => {
        sockets.delete(from)
        to.destroy()
      })
    }
    client.on('data', (bytes: Buffer) => {
      if (loss === null || !bytes.includes(loss.text)) return
      // The caller hears nothing more, and gives up after its timeout.
      member.unpipe(client).resume()
      loss.done()
      loss = null
    })
  })
  const pointAt = (next: string): void => {
    target = next
    for (const socket of sockets) socket.destroy()
  }
  const [port] = await freePorts(1)
  await once(server.listen(port, HOST), 'listening')
  t.teardown(() => {
    server.close()
    pointAt(target)
  })
  return {
    url: `http://${HOST}:${port}`,
    pointAt,
    loseAnswerTo: text => new Promise(done => (loss = { text, done })),
  }
}
