import type { Recipient } from '../rpc/handler.js'

/**
 * `closed` aborts when the response has been sent or its client has gone. Each request counts as a connection of its own: pipelined
 * responses leave in order, so the first must not wait for the room that later ones hold.
 */
export const recipientOf = (closed: AbortSignal): Recipient => ({
  connection: closed,
  whenOver: told => (closed.aborted ? told() : closed.addEventListener('abort', told, { once: true })),
})
