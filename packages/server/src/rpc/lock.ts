import { EMPTY, ok, refuse } from '@kvorum/model'
import { ask } from './ask.js'
import type { Unary } from './handler.js'
import { leave, reachFront, takePlace } from './queue.js'

/** The lock is the caller's from the answer until its key or its lease is gone. */
export const lock: Unary<'v3lockpb.Lock/Lock'> = async (edge, { name, lease }, call) => {
  const taken = await takePlace(edge, { name, lease, value: EMPTY }, call)
  if (!taken.ok) return taken
  const place = taken.value
  const held = await reachFront(edge, place, call, 'sessionExpired')
  if (held.ok && !call.signal.aborted) return ok({ header: held.value, key: place.key })
  await leave(edge, place, call)
  return held.ok ? refuse('canceled') : held
}

export const unlock: Unary<'v3lockpb.Lock/Unlock'> = async (edge, { key }, call) => {
  const deleted = await ask(edge, 'etcdserverpb.KV/DeleteRange', { key }, call)
  return deleted.ok ? ok({ header: deleted.value.header }) : deleted
}
