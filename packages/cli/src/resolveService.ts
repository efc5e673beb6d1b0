import { Resolver } from 'node:dns/promises'
import type { ServiceAddress } from './io.js'

/** A longer timer would fire at once. */
const TIMER_MAX_MS = 2 ** 31 - 1

/** See Io.resolveService. */
export async function resolveService(
  name: string,
  timeoutMs: number,
  resolver = new Resolver(),
): Promise<readonly ServiceAddress[]> {
  // Left alone, the resolver keeps asking a silent name server for 20 to 30 seconds.
  const timer = setTimeout(() => resolver.cancel(), Math.min(timeoutMs, TIMER_MAX_MS))
  try {
    return (await resolver.resolveSrv(name)).map(({ name: host, port }) => ({ host, port }))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOTFOUND' || code === 'ENODATA') return []
    const reason =
      code === 'ECANCELLED'
        ? `: no name server answered within ${timeoutMs} ms (--command-timeout)`
        : ` (${code})`
    throw new Error(`the SRV records ${name} cannot be looked up${reason}`, { cause: error })
  } finally {
    clearTimeout(timer)
  }
}
