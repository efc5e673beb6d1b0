import { appendFile, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { KvNode, Revision } from '@kvorum/model'

/** The newest revision that this member knew at a time, in milliseconds since 1970. */
export interface RevisionTime {
  readonly revision: Revision
  readonly time: number
}

/** Beyond, every second one of the older half is forgotten: what is long ago is known less exactly. */
const TIMES_MAX = 100_000
const LOOK_MS = 1_000
const FILE = 'revision-times'

/**
 * When there was which revision: looked at once a second, and kept in the data directory, a line for each. Nobody waits for
 * these writes. One that is lost leaves a time to be known less exactly, and the other members have it, too.
 */
export class RevisionTimes {
  /** In the order of the revisions. */
  #times: RevisionTime[] = []
  #path: string | null = null
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  /** Reads what earlier starts have left in the data directory, and goes on behind it. */
  async keepIn(dataDir: string): Promise<void> {
    this.#path = join(dataDir, FILE)
    this.#times = inOrder(parseTimes(await readFile(this.#path, 'utf8').catch(() => '')))
  }

  follow(node: Pick<KvNode, 'status'>, clock: { now(): Promise<number> }): void {
    const look = async (): Promise<void> => {
      const { revision } = node.status().header
      if (revision <= (this.newest()?.revision ?? 0)) return
      const time = await clock.now()
      if (this.#timer !== undefined) this.note(revision, time)
    }
    this.#timer = setInterval(() => void look(), LOOK_MS).unref()
  }

  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#timer = undefined
    await this.#writing
  }

  note(revision: Revision, time: number): void {
    if (revision <= (this.#times.at(-1)?.revision ?? 0)) return
    this.#times.push({ revision, time })
    if (this.#times.length > TIMES_MAX) this.#thin()
    else this.#write(path => appendFile(path, lineOf({ revision, time }), { mode: 0o600 }))
  }

  /** Takes in what another member has noticed. */
  learn(others: readonly RevisionTime[]): void {
    if (others.length === 0) return
    this.#times = inOrder([...this.#times, ...others])
    if (this.#times.length > TIMES_MAX) this.#thin()
    else this.#writeAll()
  }

  /** Null: the time is before everything that is known. A clock that was set back leaves the later of two answers. */
  at(time: number): RevisionTime | null {
    return this.#times.findLast(each => each.time <= time) ?? null
  }

  first(): RevisionTime | null {
    return this.#times[0] ?? null
  }

  newest(): RevisionTime | null {
    return this.#times.at(-1) ?? null
  }

  /** The next ones after a revision. */
  after(revision: Revision, most: number): readonly RevisionTime[] {
    const from = this.#times.findIndex(each => each.revision > revision)
    return from < 0 ? [] : this.#times.slice(from, from + most)
  }

  /** Those of a stretch of revisions, including both ends. */
  between(first: Revision, last: Revision): readonly RevisionTime[] {
    return this.#times.filter(({ revision }) => revision >= first && revision <= last)
  }

  #thin(): void {
    this.#times = bounded(this.#times)
    this.#writeAll()
  }

  #writeAll(): void {
    const text = this.#times.map(lineOf).join('')
    this.#write(async path => {
      await writeFile(`${path}.new`, text, { mode: 0o600 })
      await rename(`${path}.new`, path)
    })
  }

  #write(work: (path: string) => Promise<void>): void {
    const path = this.#path
    if (path !== null) this.#writing = this.#writing.then(() => work(path)).catch(() => undefined)
  }
}

const lineOf = ({ revision, time }: RevisionTime): string =>
  `${revision} ${time} ${crc32(`${revision} ${time}`)}\n`

/** Without lines that are damaged or were cut short. */
function parseTimes(text: string): RevisionTime[] {
  return [...text.matchAll(/^(\d+) (\d+) \d+\n/gm)].flatMap(([line, revision, time]) => {
    const found = { revision: Number(revision), time: Number(time) }
    return lineOf(found) === line ? [found] : []
  })
}

/** Of one revision the earliest time. */
export const inOrder = (times: readonly RevisionTime[]): RevisionTime[] =>
  times
    .toSorted((a, b) => a.revision - b.revision || a.time - b.time)
    .filter(({ revision }, at, all) => revision !== all[at - 1]?.revision)

/** At most TIMES_MAX of them. */
export function bounded(times: RevisionTime[]): RevisionTime[] {
  if (times.length <= TIMES_MAX) return times
  const half = times.length >> 1
  return bounded(times.filter((_, at) => at >= half || at % 2 === 0))
}
