import { once } from 'node:events'
import { connect, type ClientHttp2Session, type IncomingHttpHeaders } from 'node:http2'
import { parentPort, workerData } from 'node:worker_threads'
import { HOST } from './loopback.js'

/** A thread with many clients. It reports when they are connected, sends one call on each when told to, and reports how many failed. */
export interface BurstJob {
  readonly port: number
  readonly path: string
  readonly clients: number
  /** The clients take them in turn. */
  readonly messages: readonly Uint8Array[]
}

function framed(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}

function succeeds(session: ClientHttp2Session, path: string, body: Buffer): Promise<boolean> {
  return new Promise(resolve => {
    session
      .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers' })
      .on('trailers', (trailers: IncomingHttpHeaders) => resolve(trailers['grpc-status'] === '0'))
      .on('error', () => resolve(false))
      .on('close', () => resolve(false))
      .resume()
      .end(body)
  })
}

const job = workerData as BurstJob
const bodies = job.messages.map(framed)
const sessions: ClientHttp2Session[] = []
while (sessions.length < job.clients) {
  const session = connect(`http://${HOST}:${job.port}`)
  await once(session, 'remoteSettings')
  // Its call fails too, and is counted.
  sessions.push(session.on('error', () => undefined))
}
parentPort!.postMessage(null)
await once(parentPort!, 'message')
const results = await Promise.all(
  sessions.map((session, at) => succeeds(session, job.path, bodies[at % bodies.length]!)),
)
parentPort!.postMessage(results.filter(isOk => !isOk).length)
