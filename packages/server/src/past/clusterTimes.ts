import type { KvNode, Member, Revision } from '@kvorum/model'
import type { Overview } from '../overview/overview.js'
import { CLOCK_QUESTION, ClusterClock } from './clusterClock.js'
import { bounded, inOrder, type RevisionTime, type RevisionTimes } from './revisionTimes.js'

export interface FoundTime {
  /** Null: no member knows what there was at that time. */
  readonly found: RevisionTime | null
  /** From when on it is known; null: nothing is. */
  readonly since: number | null
}

type Members = Pick<Overview, 'ask' | 'askEach' | 'others'>

const FIRST_MS = 5_000
const AGAIN_MS = 30_000
const TRIES = 10
const PAGE = 3_000

/**
 * Which revision there was when, as the members together know it. A member that was down, or cut off, knows less than the
 * others: the one that had seen most by a time is right.
 */
export class ClusterTimes {
  readonly #overview: Members
  readonly #own: RevisionTimes
  #timer: NodeJS.Timeout | undefined

  constructor(overview: Members, own: RevisionTimes) {
    this.#overview = overview
    this.#own = own
  }

  /** Notes revisions from now on. Soon asks for what was noticed while this member was away, so that it does not go with the others. */
  start(node: Pick<KvNode, 'status'>): void {
    this.#own.follow(node, new ClusterClock(this.#overview))
    this.#learnIn(FIRST_MS, TRIES, this.#own.newest()?.revision ?? 0)
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  async at(time: number): Promise<FoundTime> {
    const told = await this.#overview.askEach<FoundTime>(`revision-at ${time}`)
    const known = told.flatMap(({ value }) => (value === null ? [] : [value]))
    const found = known.flatMap(each => each.found ?? []).sort((a, b) => b.revision - a.revision)
    const since = known.flatMap(each => each.since ?? [])
    return { found: found[0] ?? null, since: since.length === 0 ? null : Math.min(...since) }
  }

  /** Those of a stretch of revisions, including both ends, from all members that answer. */
  async between(first: Revision, last: Revision): Promise<RevisionTime[]> {
    const after = Math.max(first - 1, 0)
    const told = await Promise.all(this.#overview.others().map(member => this.#timesOf(member, after)))
    const others = told.flatMap(times => times ?? []).filter(({ revision }) => revision <= last)
    return bounded(inOrder([...this.#own.between(first, last), ...others]))
  }

  #learnIn(delayMs: number, tries: number, knownTo: Revision): void {
    this.#timer = setTimeout(() => {
      void this.#learn(knownTo).then(hasLearned => {
        if (!hasLearned && tries > 1) this.#learnIn(AGAIN_MS, tries - 1, knownTo)
      })
    }, delayMs)
    this.#timer.unref()
  }

  async #learn(knownTo: Revision): Promise<boolean> {
    for (const member of this.#overview.others()) {
      const learned = await this.#timesOf(member, knownTo)
      if (learned === null) continue
      this.#own.learn(learned)
      return true
    }
    return this.#overview.others().length === 0
  }

  /** Null: the member does not answer. */
  async #timesOf(member: Member, after: Revision): Promise<RevisionTime[] | null> {
    const times: RevisionTime[] = []
    for (;;) {
      const question = `revision-times ${times.at(-1)?.revision ?? after}`
      const { value: page } = await this.#overview.ask<readonly RevisionTime[]>(member, question)
      if (page === null) return null
      times.push(...page)
      if (page.length < PAGE) return times
    }
  }
}

/** What this member answers others; undefined: the question is about something else. */
export function answerOfTimes(times: RevisionTimes, question: string): string | undefined {
  if (question === CLOCK_QUESTION) return JSON.stringify(Date.now())
  const [, about, number] = /^revision-(at|times) (\d{1,16})$/.exec(question) ?? []
  if (about === undefined) return undefined
  const answer: FoundTime | readonly RevisionTime[] =
    about === 'at'
      ? { found: times.at(Number(number)), since: times.first()?.time ?? null }
      : times.after(Number(number), PAGE)
  return JSON.stringify(answer)
}
