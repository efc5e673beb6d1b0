import type { FastifyInstance } from 'fastify'
import { Pacer } from '@kvorum/grpc'

/** Spreads a burst of requests over several rounds of the event loop. Has to be the first hook. */
export function paceRequests(app: FastifyInstance, clock: () => number = () => performance.now()): void {
  const pacer = new Pacer(clock)
  app.addHook('onRequest', ({ raw: { socket } }, _reply, done) => {
    if (pacer.admits()) return done()
    pacer.later(() => {
      // A route would wait for a 'close' that has been emitted already.
      if (!socket.destroyed) done()
    })
  })
}
