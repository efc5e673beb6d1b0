import type { FastifyInstance } from 'fastify'
import { Pacer } from '@kvorum/grpc'
import { LIMITS } from '@kvorum/model'

/** Spreads a burst of requests over several rounds of the event loop. Has to be the first hook. */
export function paceRequests(
  app: FastifyInstance,
  isHeld: () => boolean,
  clock: () => number = () => performance.now(),
): void {
  const pacer = new Pacer(clock, isHeld)
  app.addHook('onRequest', ({ raw: { socket } }, _reply, done) => {
    // A client can pipeline any number of requests. Those that do not fit go on to the limits that reject them.
    if (pacer.admits() || pacer.waiting >= LIMITS.pendingRequestsMax) return done()
    pacer.later(() => {
      // A route would wait for a 'close' that has been emitted already.
      if (!socket.destroyed) done()
    })
  })
}
