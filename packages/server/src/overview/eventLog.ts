import { appendFile, readFile, rename } from 'node:fs/promises'
import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { LIMITS, type ClusterEvent } from '@kvorum/model'
import type { Logger } from '../logging.js'
import { DAMAGE_TEXTS, EVENT_KINDS } from './eventKinds.js'

export type OwnEvent = Omit<ClusterEvent, 'member' | 'memberName'>

/** In memory, and so many bytes in each of two files in the data directory: the newest, and those before. */
const EVENTS_MAX = 1_000
const REPEATED_MS = 60_000
const FILE_BYTES_MAX = 512 * 1024
const [FILE, FILE_BEFORE] = ['events.jsonl', 'events-before.jsonl']

/**
 * What has happened to this member lately, taken from its log. It outlives a restart, as far as the disk has it: nobody waits
 * for these writes, and one that fails is left out.
 */
export class EventLog {
  readonly #startedAt = Date.now()
  #events: OwnEvent[] = []
  #folder: string | null = null
  #fileBytes = 0
  #writing: Promise<void> | null = null
  #unwritten: string[] = []

  /** The same logger, which also keeps what is an event. */
  over(logger: Logger): Logger {
    const keeping =
      (level: OwnEvent['level'], write: (facts: object, text: string) => void) =>
      (facts: object, text: string): void => {
        write(facts, text)
        if (text in EVENT_KINDS || (level !== 'info' && !this.#isRepeated(text))) this.add(level, text, facts)
      }
    return {
      debug: (facts, text) => logger.debug(facts, text),
      info: keeping('info', (facts, text) => logger.info(facts, text)),
      warn: keeping('warn', (facts, text) => logger.warn(facts, text)),
      error: keeping('error', (facts, text) => logger.error(facts, text)),
      fatal: keeping('error', (facts, text) => logger.fatal(facts, text)),
    }
  }

  /** Reads what earlier starts have left there, and goes on behind it. */
  async keepIn(folder: string): Promise<void> {
    const earlier = await Promise.all([FILE_BEFORE, FILE].map(name => readEvents(join(folder, name))))
    this.#fileBytes = earlier[1]!.bytes
    if (earlier[1]!.isCutShort) this.#unwritten.unshift('\n')
    this.#events = [...earlier.flatMap(({ events }) => events), ...this.#events].slice(-EVENTS_MAX)
    this.#folder = folder
    this.#write()
  }

  add(level: OwnEvent['level'], text: string, facts: object): void {
    const now = Date.now()
    const event: OwnEvent = {
      // Grows also where the files of earlier starts are gone.
      number: Math.max(now, (this.#events.at(-1)?.number ?? 0) + 1),
      time: new Date(now).toISOString(),
      level,
      kind: EVENT_KINDS[text] ?? 'other',
      text,
      facts: plainFacts(facts),
    }
    this.#events.push(event)
    if (this.#events.length > EVENTS_MAX) this.#events.shift()
    this.#unwritten.push(`${JSON.stringify(event)}\n`)
    if (this.#unwritten.length > EVENTS_MAX) this.#unwritten.shift()
    this.#write()
  }

  /** Oldest first. */
  latest(limit: number): readonly OwnEvent[] {
    return this.#events.slice(-limit)
  }

  /** The same as JSON; fewer where there is no room for them in what members tell each other. */
  asJson(limit: number): string {
    const json = JSON.stringify(this.latest(limit))
    return json.length <= LIMITS.tellingCharactersMax || limit < 2 ? json : this.asJson(limit >> 1)
  }

  /**
   * Changes of leader since then, in the group that had most. Only this start counts, and not the leader that it found. Handovers
   * do not count either: restarts and the balancer cause several in a healthy cluster.
   */
  electionsSince(time: number): number {
    const terms = new Map<unknown, unknown>()
    const changes = new Map<unknown, number>()
    for (const { number, text, facts } of this.#events) {
      if (number < this.#startedAt || text !== 'Leader elected') continue
      const { group, term, handover } = facts
      const isChange = terms.has(group) && terms.get(group) !== term && handover !== true
      terms.set(group, term)
      if (isChange && number >= time) changes.set(group, (changes.get(group) ?? 0) + 1)
    }
    return Math.max(0, ...changes.values())
  }

  /** When this member last found damage on its disk; null: no such event is left. */
  lastDamage(): string | null {
    return (
      this.#events.findLast(({ text }) => DAMAGE_TEXTS.some(start => text.startsWith(start)))?.time ?? null
    )
  }

  /** For the last moment of a process. */
  writeNow(): void {
    if (this.#folder === null) return
    const text = this.#unwritten.join('')
    this.#unwritten = []
    try {
      appendFileSync(join(this.#folder, FILE), text, { mode: 0o600 })
    } catch {
      // The disk may be why the process ends.
    }
  }

  async close(): Promise<void> {
    while (this.#writing !== null) await this.#writing
    this.#folder = null
  }

  /** What goes wrong all the time is one event a minute, so that it does not push out the others. */
  #isRepeated(text: string): boolean {
    const last = this.#events.findLast(event => event.text === text)
    return last !== undefined && Date.now() - Date.parse(last.time) < REPEATED_MS
  }

  #write(): void {
    if (this.#folder === null || this.#writing !== null || this.#unwritten.length === 0) return
    const text = this.#unwritten.join('')
    this.#unwritten = []
    this.#writing = this.#append(this.#folder, text)
      .catch(() => undefined)
      .then(() => {
        this.#writing = null
        this.#write()
      })
  }

  async #append(folder: string, text: string): Promise<void> {
    if (this.#fileBytes > FILE_BYTES_MAX) {
      // It may have been deleted to free space.
      if (existsSync(join(folder, FILE))) await rename(join(folder, FILE), join(folder, FILE_BEFORE))
      this.#fileBytes = 0
    }
    this.#fileBytes += text.length
    await appendFile(join(folder, FILE), text, { mode: 0o600 })
  }
}

const FACTS_CHARACTERS_MAX = 2_000

/** As JSON has them; none where there are too many. */
function plainFacts(facts: object): ClusterEvent['facts'] {
  const json = JSON.stringify(facts, (_, value: unknown) =>
    typeof value === 'bigint' ? value.toString(16) : value,
  )
  return json.length > FACTS_CHARACTERS_MAX ? {} : (JSON.parse(json) as ClusterEvent['facts'])
}

interface EventFile {
  readonly events: OwnEvent[]
  readonly bytes: number
  readonly isCutShort: boolean
}

/** Without lines that were cut short or come from somebody else. */
async function readEvents(path: string): Promise<EventFile> {
  const text = await readFile(path, 'utf8').catch(() => '')
  const events = text.split('\n').flatMap(line => {
    try {
      const event = JSON.parse(line) as OwnEvent
      return typeof event.number === 'number' && typeof event.text === 'string' ? [event] : []
    } catch {
      return []
    }
  })
  return { events, bytes: text.length, isCutShort: text !== '' && !text.endsWith('\n') }
}
