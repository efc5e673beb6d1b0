import { LIMITS } from '@kvorum/model'
import type { Place } from './records.js'
import type { DnsSource } from './responder.js'

/** Less than others may keep an answer, so that nobody hears much later of a change. */
const KEPT_MS = 1_000

interface Kept {
  readonly until: number
  readonly places: Promise<readonly Place[] | null>
}

/** The same source, asked once a second at most for each name: whoever asks meanwhile gets the same answer. */
export function remembered(
  source: DnsSource,
  now: () => number,
  keptMax: number = LIMITS.dnsNamesKeptMax,
): DnsSource {
  const kept = new Map<string, Kept>()
  const recall = (name: string, ask: () => Promise<readonly Place[] | null>): Kept['places'] => {
    const known = kept.get(name)
    if (known !== undefined && now() < known.until) return known.places
    const places = ask()
    kept.delete(name)
    kept.set(name, { until: now() + KEPT_MS, places })
    for (const oldest of kept.keys()) {
      if (kept.size <= keptMax) break
      kept.delete(oldest)
    }
    return places
  }
  return {
    service: service =>
      recall(service, () => source.service(service)).catch((error: unknown) => {
        // A local read is cheap to try again. A failure for members is kept: finding out asks all of them.
        kept.delete(service)
        throw error
      }),
    members: async (side, secure) =>
      (await recall(`_${side} ${secure}`, () => source.members(side, secure))) ?? [],
  }
}
