import { unescape } from 'node:querystring'
import { isError, type ClusterReport, type Finding, type KvNode } from '@kvorum/model'
import type { Logger } from '../logging.js'
import { nameOf } from './diagnosis.js'
import type { Overview } from './overview.js'

/** What a webhook gets. `text` is what chats show. */
export interface Notice {
  readonly text: string
  readonly state: 'raised' | 'cleared'
  readonly cluster: string
  /** Id of the member that sees it this way. */
  readonly sentBy: string
  readonly time: string
  readonly finding: Finding
}

export interface WebhookTiming {
  readonly lookMs: number
  /** Looks in a row that have to agree, so that a restart tells nobody. */
  readonly looks: number
  readonly answerMs: number
}

export const WEBHOOK_TIMING: WebhookTiming = { lookMs: 5_000, looks: 3, answerMs: 5_000 }

/** Notices that wait for a webhook; the oldest goes when there are more. */
const WAITING_MAX = 100
const TRIES = 5
const RETRY_LOOKS = 6

/**
 * Tells other programs what the doctor finds. The leader of the meta group does: a new one tells again what is still wrong,
 * because the one before may not have come to it. Without a leader it is the first of the members that reach each other.
 * Whoever has raised a finding also tells when it is over.
 */
export class Webhooks {
  readonly #node: KvNode
  readonly #overview: Overview
  readonly #logger: Logger
  readonly #timing: WebhookTiming
  readonly #targets: readonly Target[]
  readonly #timer: NodeJS.Timeout
  /** By code, member and subject: in how many looks in a row it was there, or not. */
  #seen = new Map<string, { finding: Finding; isRaised: boolean; looks: number }>()

  constructor(
    node: KvNode,
    overview: Overview,
    urls: readonly URL[],
    logger: Logger,
    timing: WebhookTiming = WEBHOOK_TIMING,
  ) {
    this.#node = node
    this.#overview = overview
    this.#logger = logger
    this.#timing = timing
    this.#targets = urls.map(url => new Target(url, logger, timing.answerMs))
    this.#timer = setInterval(() => void this.#look(), timing.lookMs).unref()
  }

  close(): void {
    clearInterval(this.#timer)
    for (const target of this.#targets) target.close()
  }

  async #look(): Promise<void> {
    try {
      await this.#tellChanges()
    } catch (error) {
      this.#logger.warn({ problem: String(error) }, 'The cluster could not be checked for webhooks')
    }
    for (const target of this.#targets) target.retry()
  }

  async #tellChanges(): Promise<void> {
    const leader = this.#node.leaderNode()
    const leads = leader === this.#node.self
    if (!leads && leader !== 0n && this.#seen.size === 0) return
    const report = await this.#overview.cluster()
    const mayRaise = leads || (leader === 0n && isFirstToAnswer(report))
    const findings = report.findings.filter(
      each => mayRaise || this.#seen.get(keyOf(each))?.isRaised === true,
    )
    const open = [...this.#unverifiable(report), ...findings]
    const changes = this.#changes(new Map(open.map(finding => [keyOf(finding), finding])))
    for (const { finding, isRaised } of changes) this.#tell(report, finding, isRaised)
  }

  /** Raised findings that came from the report of a member that now sends none: they may well still hold. */
  #unverifiable({ members }: ClusterReport): Finding[] {
    const silent = new Set(members.filter(({ report }) => report === null).map(nameOf))
    return [...this.#seen.values()]
      .filter(
        ({ finding, isRaised }) => isRaised && finding.code !== 'memberSilent' && silent.has(finding.member),
      )
      .map(({ finding }) => finding)
  }

  #changes(found: ReadonlyMap<string, Finding>): { finding: Finding; isRaised: boolean }[] {
    for (const [key, finding] of found)
      if (!this.#seen.has(key)) this.#seen.set(key, { finding, isRaised: false, looks: 0 })
    const changes = []
    for (const [key, known] of this.#seen) {
      const finding = found.get(key)
      if (finding !== undefined) known.finding = finding
      known.looks = (finding !== undefined) === known.isRaised ? 0 : known.looks + 1
      if (known.looks >= this.#timing.looks) {
        known.looks = 0
        known.isRaised = !known.isRaised
        changes.push({ ...known })
      }
      if (finding === undefined && !known.isRaised) this.#seen.delete(key)
    }
    return changes
  }

  #tell({ cluster, answeredBy }: ClusterReport, finding: Finding, isRaised: boolean): void {
    const { member, text, next } = finding
    const about = member === '' ? '' : `${member}: `
    const notice: Notice = {
      text: isRaised ? `kvorum: ${about}${text} ${next}` : `kvorum: over: ${about}${text}`,
      state: isRaised ? 'raised' : 'cleared',
      cluster,
      sentBy: answeredBy,
      time: new Date().toISOString(),
      finding,
    }
    for (const target of this.#targets) target.send(JSON.stringify(notice))
  }
}

const keyOf = ({ code, member, subject }: Finding): string => JSON.stringify([code, member, subject])

const isFirstToAnswer = ({ members, answeredBy }: ClusterReport): boolean =>
  members.find(({ report }) => report !== null)?.id === answeredBy

/** `fetch` refuses a URL with a user and password, and repeats them in its error. */
function withoutCredentials(given: URL): { url: URL; headers: Record<string, string> } {
  const url = new URL(given)
  const credentials = Buffer.from(unescape(`${url.username}:${url.password}`))
  url.username = url.password = ''
  const basic = credentials.length > 1 ? { authorization: `Basic ${credentials.toString('base64')}` } : {}
  return { url, headers: { 'content-type': 'application/json', ...basic } }
}

/** One URL: one request at a time, in their order. */
class Target {
  readonly #url: URL
  readonly #logger: Logger
  readonly #answerMs: number
  readonly #closed = new AbortController()
  #waiting: string[] = []
  #isSending = false
  #failures = 0
  #pausedLooks = 0

  constructor(url: URL, logger: Logger, answerMs: number) {
    this.#url = url
    this.#logger = logger
    this.#answerMs = answerMs
  }

  send(body: string): void {
    this.#waiting.push(body)
    if (this.#waiting.length > WAITING_MAX) this.#waiting.shift()
    if (this.#pausedLooks === 0) void this.#next()
  }

  /** With every look; after a failure some of them are let pass. */
  retry(): void {
    if (this.#pausedLooks > 0) this.#pausedLooks--
    if (this.#pausedLooks === 0) void this.#next()
  }

  close(): void {
    this.#closed.abort()
  }

  async #next(): Promise<void> {
    const body = this.#waiting[0]
    if (body === undefined || this.#isSending || this.#closed.signal.aborted) return
    this.#isSending = true
    const problem = await this.#post(body)
    this.#isSending = false
    if (problem === null) return this.#done(body)
    this.#failures++
    // Without the path: it may be a secret.
    this.#logger.warn(
      { host: this.#url.host, problem, tries: this.#failures },
      'A webhook notification could not be delivered',
    )
    if (this.#failures >= TRIES) return this.#done(body)
    this.#pausedLooks = RETRY_LOOKS
  }

  /** Taken, or given up. */
  #done(body: string): void {
    this.#failures = 0
    if (this.#waiting[0] === body) this.#waiting.shift()
    void this.#next()
  }

  async #post(body: string): Promise<string | null> {
    // Signals that are combined of others may be collected before they fire.
    const over = new AbortController()
    const end = (): void => over.abort(new Error(`no answer within ${this.#answerMs} ms`))
    const late = setTimeout(end, this.#answerMs)
    this.#closed.signal.addEventListener('abort', end, { once: true })
    try {
      const { url, headers } = withoutCredentials(this.#url)
      const response = await fetch(url, {
        method: 'POST',
        headers,
        body,
        redirect: 'error',
        signal: over.signal,
      })
      await response.body?.cancel()
      return response.ok ? null : `status ${response.status}`
    } catch (error) {
      const { message, cause } = error as Error
      return isError(cause) ? cause.message : message
    } finally {
      clearTimeout(late)
      this.#closed.signal.removeEventListener('abort', end)
    }
  }
}
