import { gunzipSync } from 'node:zlib'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { JSON_TYPE } from '../kv/answer.js'
import { isFromElsewhere } from '../origin.js'
import type { ConsoleMode } from './modes.js'
import { readPage, type Page } from './page.js'

const OFF = 'The console of this member is turned off: --console=off.\n'
const FOREIGN = 'The console only accepts requests from its own page.\n'

/** The page, and what it has to know of this server before it asks for anything else. It changes nothing by itself. */
export function addConsole(app: FastifyInstance, mode: ConsoleMode): void {
  app.get('/console/', (_request, reply) => reply.redirect('../console'))
  if (mode === 'off') {
    app.get('/console', (_request, reply) => refuse(reply, 404, OFF))
    return
  }
  let page: Page | null = null
  const read = (): Page => (page ??= readPage())
  app.get('/console', (request, reply) => sendPage(read(), request, reply))
  // A page that was open while the server was upgraded sees by the version that there is a newer one.
  app.get('/console/settings', (request, reply) =>
    isFromElsewhere(request.headers)
      ? refuse(reply, 403, FOREIGN)
      : reply
          .type(JSON_TYPE)
          .headers({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' })
          .send(JSON.stringify({ mode, version: read().version })),
  )
}

function sendPage(page: Page, { headers }: FastifyRequest, reply: FastifyReply): FastifyReply {
  const takesZipped = /\bgzip\b(?! *; *q=0(\.0*)?( *,| *$))/i.test(headers['accept-encoding'] ?? '')
  // Weak: it names the contents, zipped or not.
  const etag = `W/"${page.version}"`
  void reply.headers({
    'cache-control': 'no-cache',
    'content-security-policy': page.policy,
    'cross-origin-resource-policy': 'same-origin',
    etag,
    'referrer-policy': 'no-referrer',
    vary: 'accept-encoding',
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
  })
  if (headers['if-none-match']?.includes(etag) === true) return reply.code(304).send()
  void reply.type('text/html; charset=utf-8')
  return takesZipped
    ? reply.header('content-encoding', 'gzip').send(page.zipped)
    : reply.send(gunzipSync(page.zipped))
}

const refuse = (reply: FastifyReply, status: number, text: string): FastifyReply =>
  reply.code(status).type('text/plain; charset=utf-8').send(text)
