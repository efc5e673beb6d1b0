import { LIMITS, refuse, type Result } from '@kvorum/model'
import type { Requirement } from '@kvorum/placement'
import { admit, type Caller } from '../auth/authService.js'
import { guardedNode } from '../auth/guardedNode.js'
import { requirementFor } from '../auth/requirements.js'
import type { UserShares } from '../auth/userShares.js'
import type { Call, CallMeta, Carry, StreamIn, StreamOut } from '../rpc/handler.js'
import type { AnyStream, AnyUnary } from '../rpc/registry.js'
import type { Edge } from './edge.js'

/**
 * In front of every handler: who may not call is refused here, and who may gets a node that carries everything out
 * in his name. While authentication is off the handler gets the node itself.
 */
export async function handleGuarded(
  edge: Edge,
  rpc: AnyUnary,
  message: unknown,
  call: Call,
): Promise<Result<unknown>> {
  if (edge.node.auth()?.enabled === false) {
    if (edge.rates?.take(null, requirementFor(rpc.name, message)) === false) return refuse('tooManyRequests')
    const result = await rpc.handle(withQuotas(edge, null), message, call)
    // Switched on while it was under way.
    if (result.ok || result.error.code !== 'authOutdated' || result.error.outcome !== 'notApplied')
      return result
  }
  const requirement = requirementFor(rpc.name, message)
  const decision = await edge.auth.decide(edge.node, call.meta, requirement)
  if (!decision.ok) return decision
  const node = guardedNode(edge.node, edge.auth, admit(call.meta, decision.value.rights), () => requirement)
  const user = decision.value.rights?.user.name
  if (user === undefined) return rpc.handle({ ...edge, node }, message, call)
  if (edge.rates?.take(user, requirement) === false) return refuse('tooManyRequests')
  const { requests, waits, grants } = edge.auth
  const handle = (): Promise<Result<unknown>> =>
    rpc.handle(withQuotas({ ...edge, node }, user), message, call)
  if (rpc.waits === true) return within(waits, user, handle)
  return within(requests, user, () => (rpc.name === LEASE_GRANT ? within(grants, user, handle) : handle()))
}

/** With a node that refuses what would go past a quota. `user`: null while authentication is off. */
const withQuotas = (edge: Edge, user: string | null): Edge =>
  edge.quotas === null ? edge : { ...edge, node: edge.quotas.over(edge.node, user) }

const LEASE_GRANT = 'etcdserverpb.Lease/LeaseGrant'

/** As one of those that the user may have under way. */
async function within(
  shares: UserShares,
  user: string,
  handle: () => Promise<Result<unknown>>,
): Promise<Result<unknown>> {
  if (!shares.take(user)) return refuse('tooManyRequests')
  try {
    return await handle()
  } finally {
    shares.giveBack(user)
  }
}

type Flow = StreamOut<unknown>['flow']

/** The guard and the handler each pause a stream for their own backlog; it is read only while neither does. */
function sharedFlow(out: StreamOut<unknown>): { readonly guard: Flow; readonly handler: Flow } {
  const reads = { guard: true, handler: true }
  const set = (who: keyof typeof reads, reading: boolean): void => {
    const before = reads.guard && reads.handler
    reads[who] = reading
    const now = reads.guard && reads.handler
    if (now !== before) out.flow(now)
  }
  return { guard: reading => set('guard', reading), handler: reading => set('handler', reading) }
}

/** The same for streams: every message that the client sends is decided before the handler hears of it. */
export function openGuarded(
  edge: Edge,
  rpc: AnyStream,
  { meta, carry }: { readonly meta: CallMeta; readonly carry: Carry },
  out: StreamOut<unknown>,
  run: (act: () => void) => void,
): StreamIn<unknown> {
  let requirement: Requirement = { kind: 'user' }
  const node = guardedNode(edge.node, edge.auth, meta, () => requirement)
  const flows = sharedFlow(out)
  const inner = rpc.open({ ...edge, node }, { ...out, flow: flows.handler }, carry)
  let queue: Promise<void> = Promise.resolve()
  let caller: Caller = meta
  let queued = 0
  let over = false
  /** After what came before it. */
  const later = (act: () => Promise<void> | void): void => {
    if (++queued === LIMITS.streamRequestsMax) flows.guard(false)
    queue = queue.then(async () => {
      if (!over) await act()
      if (queued-- === LIMITS.streamRequestsMax) flows.guard(true)
    })
  }
  const pass = (message: unknown, needed: Requirement): void => {
    if (needed.kind !== 'nothing') requirement = needed
    run(() => inner.receive(message))
  }
  return {
    receive: message => {
      const needed = requirementFor(rpc.name, message)
      if (queued === 0 && (needed.kind === 'nothing' || edge.node.auth()?.enabled === false)) {
        pass(message, needed)
        return
      }
      later(async () => {
        const decision = await edge.auth.decide(edge.node, caller, needed)
        if (over) return
        if (!decision.ok) return out.end(decision.error)
        caller = admit(caller, decision.value.rights)
        pass(message, needed)
      })
    },
    halfClosed: () => {
      if (queued === 0) inner.halfClosed()
      else later(() => run(() => inner.halfClosed()))
    },
    closed: () => {
      over = true
      inner.closed()
    },
    ...(inner.stopping !== undefined && { stopping: () => inner.stopping!() }),
  }
}
