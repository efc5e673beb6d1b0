import type { IncomingMessage } from 'node:http'
import type { Recipient } from '../rpc/handler.js'

/** `closed` aborts when the response has been sent or its client has gone. */
export const recipientOf = ({ socket }: IncomingMessage, closed: AbortSignal): Recipient => ({
  connection: socket,
  whenOver: told => (closed.aborted ? told() : closed.addEventListener('abort', told, { once: true })),
})
