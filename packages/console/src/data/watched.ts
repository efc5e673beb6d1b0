import type { ClusterEvent, ClusterEvents, ClusterReport } from '@kvorum/model'
import { askJson } from './ask.js'
import { Refusal } from './refusal.js'
import { repeat, type Repeated } from './repeat.js'
import { sampleOf, withSample, type Sample } from './samples.js'
import { session } from './session.js'
import { Store } from './store.js'
import { hasGap, merged } from './timeline.js'

/** The cluster as far as this page has heard of it. */
export interface Watched {
  /** The last one; null: none has come yet. */
  readonly report: ClusterReport | null
  /** Why there is no newer one; null: there is. */
  readonly trouble: Refusal | null
  /** When the last report came, on the clock of the page. */
  readonly heardAt: number
  readonly samples: readonly Sample[]
  /** Newest first. */
  readonly events: readonly ClusterEvent[]
  /** Names of members whose newest events are missing. */
  readonly silent: readonly string[]
}

const NOTHING: Watched = { report: null, trouble: null, heardAt: 0, samples: [], events: [], silent: [] }

export const watched = new Store(NOTHING)

const change = (changes: Partial<Watched>): void => watched.set({ ...watched.value, ...changes })

/** So that whatever happens is seen within a second. Reports of many shards are large, and asked for less often. */
const reportEveryMs = (): number => ((watched.value.report?.shards.length ?? 0) > 100 ? 1000 : 500)
const eventsEveryMs = (): number => 3000
/** A member that takes longer is as good as gone for whoever looks. */
const PATIENCE_MS = 3000
const ALL_EVENTS = 500
const NEW_EVENTS = 100

async function askReport(signal: AbortSignal): Promise<void> {
  try {
    const report = await askJson<ClusterReport>('/cluster', { signal, timeoutMs: PATIENCE_MS })
    const now = performance.now()
    const samples = withSample(watched.value.samples, sampleOf(report, now))
    change({ report, trouble: null, heardAt: now, samples })
  } catch (error) {
    if (!signal.aborted) change({ trouble: troubleOf(error) })
    if (isFinal(watched.value.trouble)) stopAsking()
  }
}

/** The answer stays the same until somebody else logs in. */
const isFinal = (trouble: Refusal | null): boolean => trouble?.kind === 'logIn' || trouble?.kind === 'denied'

const troubleOf = (error: unknown): Refusal =>
  error instanceof Refusal ? error : new Refusal('other', String(error))

async function askEvents(signal: AbortSignal): Promise<void> {
  const askFor = (limit: number): Promise<ClusterEvents> =>
    askJson<ClusterEvents>(`/cluster/events?limit=${limit}`, { signal })
  try {
    const known = watched.value.events
    let answer = await askFor(known.length === 0 ? ALL_EVENTS : NEW_EVENTS)
    if (hasGap(known, answer.events)) answer = await askFor(ALL_EVENTS)
    change({ events: merged(known, answer.events), silent: answer.silent })
  } catch {
    // The report tells what is wrong, and the next turn asks again.
  }
}

let turns: readonly Repeated[] = []

function stopAsking(): void {
  for (const each of turns) each.stop()
  turns = []
}

function startAsking(): void {
  stopAsking()
  turns = [repeat(reportEveryMs, askReport), repeat(eventsEveryMs, askEvents)]
}

/** Follows the cluster until the page is closed. What one user has seen is not left for the next. */
export function watchCluster(): void {
  session.follow(() => {
    watched.set(NOTHING)
    startAsking()
  })
  startAsking()
}
