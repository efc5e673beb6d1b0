import type { ServerResponse } from 'node:http'
import type { ClientSocket } from '@kvorum/grpc'

/** The response that is being sent on a connection. Node has no public way to ask for it. */
const responseOn = (socket: ClientSocket): ServerResponse | null =>
  (socket as { _httpMessage?: ServerResponse | null })._httpMessage ?? null

/**
 * Node gives a connection up as soon as it reads a request for an upgrade, even if it still owes responses to earlier
 * requests. This looks after the connection until they have been sent, then calls `proceed`, unless it has ended.
 */
export function afterEarlierResponses(socket: ClientSocket, proceed: () => void): void {
  if (responseOn(socket) === null) return proceed()
  // Leaves what arrives in the socket's buffer, but notices when the client ends its side.
  const hold = (): void => void socket.read(0)
  const end = (): void => void socket.end()
  const drain = (): void => void responseOn(socket)?.emit('drain')
  const next = (): void => {
    if (!socket.writable) return
    const response = responseOn(socket)
    if (response !== null) return void response.once('close', next)
    socket.off('readable', hold).off('end', end).off('drain', drain)
    // The last response has started the timer for idle connections.
    socket.setTimeout(0)
    proceed()
  }
  socket.on('readable', hold).on('end', end).on('drain', drain)
  next()
}
