import { request as httpRequest, type ClientRequest, type IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import type { CallSink, Field, HttpCall } from '@kvorum/grpc'
import { PipeEnd } from './pipe.js'

/**
 * HTTP that comes over HTTP/2 is answered by the server for HTTP/1.1, so that both have the same routes: each request
 * goes to it on a connection of its own, in memory.
 */
export function overHttp2(call: HttpCall, accept: (connection: Duplex) => void): CallSink {
  const { remoteAddress, remotePort, encrypted = false } = call.socket
  const [near, far] = PipeEnd.pair({ remoteAddress, remotePort, encrypted })
  const request = requestOn(near, call)
  if (request === null) return refuse(call)
  accept(far)
  if (call.head.get('expect') !== '') call.respond('100', [])
  request.on('response', response => answer(call, response))
  request.on('close', () => near.destroy())
  request.on('error', () => call.fail())
  return {
    message: bytes => {
      if (request.write(bytes)) return
      call.flow(false)
      request.once('drain', () => call.flow(true))
    },
    halfClosed: () => void request.end(),
    gone: () => void near.destroy(),
  }
}

/** Null: HTTP/1.1 has no way to say it, a space in the path for instance, or it asks for a tunnel. */
function requestOn(connection: Duplex, call: HttpCall): ClientRequest | null {
  const { head } = call
  if (head.get(':method') === 'CONNECT') return null
  try {
    return httpRequest({
      createConnection: () => connection,
      method: head.get(':method'),
      path: head.path,
      headers: headersOf(call),
    })
  } catch {
    return null
  }
}

function refuse(call: HttpCall): CallSink {
  call.respond('400', [])
  call.end()
  return { message: () => {}, halfClosed: () => {}, gone: () => {} }
}

function answer(call: HttpCall, response: IncomingMessage): void {
  call.respond(String(response.statusCode), fieldsOf(response))
  response.on('data', (chunk: Buffer) => {
    response.pause()
    call.write(chunk, () => response.resume())
  })
  response.on('end', () => call.end())
  response.on('error', () => call.fail())
}

/** Of HTTP/1.1 alone, or about a body whose length each side of the pipe counts for itself. */
const LEFT_OUT: ReadonlySet<string> = new Set(['host', 'content-length', 'expect', 'te'])
const OF_CONNECTIONS: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
])

/** Names and values in turn, so that a field may come several times. */
function headersOf({ head, remoteOver }: HttpCall): string[] {
  const headers = ['host', head.get(':authority') || head.get('host')]
  for (const [name, value] of head.fields)
    if (!name.startsWith(':') && !LEFT_OUT.has(name)) headers.push(name, value)
  return remoteOver ? headers : [...headers, 'transfer-encoding', 'chunked']
}

function fieldsOf({ rawHeaders }: IncomingMessage): Field[] {
  const fields: Field[] = []
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]!.toLowerCase()
    if (!OF_CONNECTIONS.has(name)) fields.push([name, rawHeaders[at + 1]!])
  }
  return fields
}
