import type { ClientSocket } from '@kvorum/grpc'

const TEXT = 'This address serves only gRPC. HTTP is at --listen-client-http-urls.\n'
const ANSWER = [
  'HTTP/1.1 421 Misdirected Request',
  'connection: close',
  'content-type: text/plain; charset=utf-8',
  `content-length: ${TEXT.length}`,
  '',
  TEXT,
].join('\r\n')

/** The client has so long to read it. */
const FAREWELL_MS = 1000

/** Tells a client that speaks HTTP/1.1 to an address for gRPC where to go. */
export function misdirect(socket: ClientSocket): void {
  // Closing with something unread would take the answer back.
  socket.resume()
  socket.end(ANSWER)
  socket.once('end', () => socket.destroy())
  socket.setTimeout(FAREWELL_MS, () => socket.destroy())
}
