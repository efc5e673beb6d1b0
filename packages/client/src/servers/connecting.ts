import { connectivityState } from '@grpc/grpc-js'
import type { Target } from '../endpoint.js'

/** How long a call waits for the chosen server before another one will do. A machine that is down refuses no connection. */
const PATIENCE_MS = 250

/** `chosen` once it is connected, or one of `others` if that takes long. A text says why `chosen` did not connect within `waitMs`. */
export async function firstConnected(
  chosen: Target,
  others: readonly Target[],
  waitMs: number,
): Promise<Target | string> {
  const own = chosen.ready(waitMs).then(failure => failure ?? chosen)
  if (waitMs <= PATIENCE_MS) return own
  await Promise.race([own, chosen.ready(PATIENCE_MS)])
  if (!isConnecting(chosen)) return own
  const first = await Promise.race([
    own,
    ...others.map(async other => ((await other.ready(waitMs - PATIENCE_MS)) === null ? other : own)),
  ])
  // The next calls need not wait for it again.
  if (isConnecting(chosen)) chosen.avoid()
  return first
}

const isConnecting = ({ state }: Target): boolean =>
  state === connectivityState.CONNECTING || state === connectivityState.IDLE
