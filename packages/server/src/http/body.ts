import type { IncomingMessage } from 'node:http'
import { LIMITS, ok, refuse, type Result } from '@kvorum/model'
import { ARRIVING_BYTES } from '../edge/bursts/uploads.js'
import type { Edge } from '../edge/edge.js'
import type { Recipient } from '../rpc/handler.js'
import { PipeEnd } from './pipe.js'

/** A client that has not sent its whole request after this long is given up. */
const BODY_MS = 60_000

/** JSON carries bytes as base64, four characters for three bytes. */
export const bodyBytesMax = (requestBytesMax: number): number =>
  Math.ceil(((requestBytesMax + LIMITS.requestOverheadBytes) * 4) / 3)

/** The whole body. A large one is read when the member has room for it. Never rejects. */
export function readBody(
  { limits, uploads }: Edge,
  request: IncomingMessage,
  recipient: Recipient,
): Promise<Result<Buffer>> {
  const bytesMax = bodyBytesMax(limits.requestBytesMax)
  const announced = Number(request.headers['content-length'] ?? 0)
  // Announced to be too large: nobody need wait for it to come.
  if (announced > bytesMax) {
    request.resume()
    return Promise.resolve(refuse('requestTooLarge'))
  }
  return new Promise(resolve => {
    const chunks: Buffer[] = []
    let bytes = 0
    let timer = setTimeout(() => gone(), BODY_MS)
    const settle = (result: Result<Buffer>): void => {
      clearTimeout(timer)
      request.off('data', take).off('end', done).off('close', gone).off('error', gone)
      // What is still to come is thrown away, so that the answer can be sent.
      if (!result.ok) request.resume()
      resolve(result)
    }
    const awaitRoom = (size: number): void => {
      // Over HTTP/2, paused bodies would add up to the limit of their connection.
      if (request.socket instanceof PipeEnd || uploads.admits(recipient, size, decided)) return
      request.pause()
      clearTimeout(timer)
      recipient.whenOver(gone)
    }
    const decided = (isAdmitted: boolean): void => {
      if (!isAdmitted) return settle(refuse('tooManyRequests'))
      timer = setTimeout(gone, BODY_MS)
      request.resume()
    }
    const take = (chunk: Buffer): void => {
      const becomesLong = bytes < ARRIVING_BYTES && bytes + chunk.length >= ARRIVING_BYTES
      // Without an announced length, it may be as large as allowed.
      if (announced === 0 && becomesLong) awaitRoom(limits.requestBytesMax)
      bytes += chunk.length
      if (bytes > bytesMax) settle(refuse('requestTooLarge'))
      else chunks.push(chunk)
    }
    const done = (): void => settle(ok(Buffer.concat(chunks)))
    const gone = (): void => settle(refuse('canceled'))
    request.on('data', take).on('end', done).on('close', gone).on('error', gone)
    if (announced >= LIMITS.largeRequestBytes) awaitRoom(announced)
  })
}
