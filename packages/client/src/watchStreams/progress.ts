import type { EventEmitter } from 'node:events'
import type { Metadata } from '@grpc/grpc-js'
import { PROGRESS_HEADER } from '@kvorum/protocol'
import type { Clock } from '../clock.js'

/** Well below the minute after which proxies usually end a quiet stream. */
const INTERVAL_MS = 20_000

export const invitesProgress = (headers: Metadata): boolean => headers.get(PROGRESS_HEADER).length > 0

/**
 * Calls `ask` regularly until the watch stream ends, so that it sends a progress request. That keeps the stream open behind a proxy,
 * and lets a watch of quiet keys resume from a recent revision.
 *
 * It only does so if the server invites it. Older versions of etcd may report progress ahead of events, and etcd's gRPC proxy does not
 * support the request.
 */
export function keepAskingForProgress(stream: EventEmitter, clock: Clock, ask: () => void): void {
  let isOver = false
  let cancel = (): void => undefined
  const wait = (): void => {
    cancel = clock.timer(INTERVAL_MS, () => {
      wait()
      ask()
    })
  }
  stream.once('metadata', (headers: Metadata) => {
    if (!isOver && invitesProgress(headers)) wait()
  })
  stream.once('status', () => {
    isOver = true
    cancel()
  })
}
