import { LIMITS } from '@kvorum/model'
import t from 'tap'
import { paceRequests } from '#src/http/pacing.js'
import { until } from './harness.js'

type Hook = (request: object, reply: object, done: () => void) => void

t.test('only a limited number of HTTP requests wait for a later round', async t => {
  const hooks: Hook[] = []
  const count = 2 * LIMITS.pendingRequestsMax
  let handled = 0
  paceRequests(
    { addHook: (_name: string, hook: Hook) => hooks.push(hook) } as never,
    () => false,
    () => handled,
  )
  for (let at = 0; at < count; at++) hooks[0]!({ raw: { socket: {} } }, {}, () => handled++)
  t.equal(count - handled, LIMITS.pendingRequestsMax)
  await until(() => handled === count, 'the rest')
})
