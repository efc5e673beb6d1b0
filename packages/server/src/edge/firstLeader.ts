import type { ClientSocket } from '@kvorum/grpc'
import type { KvNode } from '@kvorum/model'
import type { Logger } from '../logging.js'

/** Whom connections wait for; `close` cuts those that still wait. */
export interface FirstLeader {
  readonly accept: (socket: ClientSocket) => void
  readonly close: () => void
}

const LOOK_MS = 10

/**
 * Connections of gRPC clients wait here until the node first knows a leader, or for `patienceMs`. A client takes a server
 * that has not greeted it for one that is still starting, and tries the next one; an answer "no leader" it may take for
 * the last word, and give up its watch.
 *
 *     port --> firstLeader --> grpc
 */
export function waitForLeader(
  node: KvNode,
  patienceMs: number,
  logger: Logger,
  accept: (socket: ClientSocket) => void,
): FirstLeader {
  const waiting = new Set<ClientSocket>()
  const isReady = (): boolean => node.leaderNode() !== 0n
  let isOpen = patienceMs === 0 || isReady()
  let looks = Math.ceil(patienceMs / LOOK_MS)
  const open = (): void => {
    clearInterval(timer)
    isOpen = true
    for (const socket of waiting) if (!socket.destroyed) accept(socket)
    waiting.clear()
  }
  const timer = setInterval(() => {
    if (isReady()) open()
    else if (--looks <= 0) {
      const [reason] = node.status().problems
      logger.warn({ waitedMs: patienceMs, reason }, 'There is no leader yet; clients are served anyway')
      open()
    }
  }, LOOK_MS)
  if (isOpen) clearInterval(timer)
  return {
    accept: socket => {
      if (isOpen) accept(socket)
      else waiting.add(socket)
    },
    close: () => {
      clearInterval(timer)
      for (const socket of waiting) socket.destroy()
      waiting.clear()
    },
  }
}
