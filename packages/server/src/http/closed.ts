import type { ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'

/** By connection, so that it has one listener however many requests are pipelined. */
const queued = new WeakMap<Duplex, Set<() => void>>()

/** Calls `closed` once, when the response has been sent or its client has gone. */
export function whenClosed(response: ServerResponse, closed: () => void): void {
  if (response.socket !== null) return void response.once('close', closed)
  // A response that is queued behind another one does not emit 'close' when its connection closes.
  const waiting = queuedOn(response.req.socket)
  const tell = (): void => {
    if (waiting.delete(tell)) closed()
  }
  waiting.add(tell)
  response.once('close', tell)
}

function queuedOn(connection: Duplex): Set<() => void> {
  const known = queued.get(connection)
  if (known !== undefined) return known
  const waiting = new Set<() => void>()
  queued.set(connection, waiting)
  connection.once('close', () => waiting.forEach(tell => tell()))
  return waiting
}
