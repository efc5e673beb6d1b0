import { Agent, request } from 'node:http'
import type { LookupFunction } from 'node:net'
import type { Test } from 'tap'
import { connect, type FindingOptions, type KvorumClient } from '@kvorum/client'
import { holds, pause } from '../process/until.js'

/** Each has one request under way at a time. */
export const WORKERS = 8
/** Before a program tries again. */
const AGAIN_MS = 100
const KINDS = ['client', 'http'] as const
export type Kind = (typeof KINDS)[number]

export interface Failure {
  readonly kind: Kind
  readonly worker: number
  readonly what: string
  readonly said: string
}

/** Prints how many there were, and some of them; answers the most that one worker had. */
export function report(t: Test, when: string, failures: readonly Failure[]): number {
  const counts = KINDS.map(kind => `${failures.filter(each => each.kind === kind).length} by ${kind}`)
  t.comment(`${when}: failed requests: ${counts.join(', ')}`)
  const examples = new Map(failures.map(each => [`${each.kind} ${each.said}`, each]))
  for (const { what, said } of [...examples.values()].slice(0, 5))
    t.comment(`  ${what}: ${said.slice(0, 200)}`)
  const workers = new Map<string, number>()
  for (const { kind, worker } of failures) {
    const name = `${kind} ${worker}`
    workers.set(name, (workers.get(name) ?? 0) + 1)
  }
  return Math.max(0, ...workers.values())
}

/** One way to write a key and to read it again. */
interface Way {
  readonly put: (key: string) => Promise<unknown>
  /** Null: there is none. */
  readonly get: (key: string) => Promise<string | null>
  readonly close: () => Promise<void> | void
}

function byClient(db: KvorumClient): Way {
  return {
    put: key => db.put(key, key),
    get: async key => (await db.get(key))?.text() ?? null,
    close: () => undefined,
  }
}

/** A connection that is kept, as programs and proxies do. */
function byHttp(url: string, lookup: LookupFunction | undefined): Way {
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ...(lookup === undefined ? {} : { lookup }) })
  const ask = (method: string, key: string, body = ''): Promise<{ status: number; text: string }> =>
    new Promise((resolve, reject) => {
      const headers = { 'content-length': Buffer.byteLength(body) }
      const call = request(`${url}/kv/${key}`, { method, agent, headers }, answer => {
        const chunks: Buffer[] = []
        answer.on('data', (chunk: Buffer) => chunks.push(chunk))
        answer.on('error', reject)
        answer.on('end', () => {
          const text = Buffer.concat(chunks).toString()
          const status = answer.statusCode ?? 0
          if (status < 300 || status === 404) resolve({ status, text })
          else reject(new Error(`${status} ${text}`))
        })
      })
      call.on('error', reject)
      call.end(body)
    })
  return {
    put: key => ask('PUT', key, key),
    get: async key => {
      const { status, text } = await ask('GET', key)
      return status === 404 ? null : text
    },
    close: () => agent.destroy(),
  }
}

/** How programs find the members in DNS. */
interface ByName extends Pick<FindingOptions, 'discovery'> {
  readonly lookup: LookupFunction
}

/** Programs that write and read through one address, by the project's client and by plain HTTP, and one that watches. */
export class Traffic {
  readonly failures: Failure[] = []
  /** Reads that did not find what their worker had written. */
  readonly lost: string[] = []
  readonly #written: Record<Kind, string[]> = { client: [], http: [] }
  readonly #seen: string[] = []
  readonly #workers: Promise<void>[] = []
  readonly #db: KvorumClient
  #isOver = false

  private constructor(db: KvorumClient) {
    this.#db = db
  }

  static async start(t: Test, url: string, dns?: ByName): Promise<Traffic> {
    const db = await connect(dns === undefined ? { endpoints: url } : { discovery: dns.discovery })
    const traffic = new Traffic(db)
    const watch = db.watch({ prefix: 'front/' })
    await watch.started
    const watching = (async () => {
      for await (const { entry } of watch) traffic.#seen.push(entry.text())
    })()
    for (const kind of KINDS)
      for (let worker = 0; worker < WORKERS; worker++)
        traffic.#workers.push(
          traffic.#work(kind, worker, kind === 'client' ? byClient(db) : byHttp(url, dns?.lookup)),
        )
    t.teardown(async () => {
      await traffic.stop()
      await db.close()
      await watching.catch(() => undefined)
    })
    return traffic
  }

  /** Writes that were acknowledged. */
  written(kind: Kind): number {
    return this.#written[kind].length
  }

  /** Until so many more writes of each kind were acknowledged. */
  async progress(writes: number): Promise<void> {
    const wanted = KINDS.map(kind => ({ kind, count: this.written(kind) + writes }))
    for (const { kind, count } of wanted)
      await holds(`${writes} writes by ${kind}`, () => this.written(kind) >= count)
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#workers)
  }

  /** What was acknowledged and is not there, or not once among the events. For after the end. */
  async missing(): Promise<{ readonly keys: string[]; readonly events: string[] }> {
    const written = KINDS.flatMap(kind => this.#written[kind])
    const kept = new Set<string>()
    for await (const entry of this.#db.entries({ prefix: 'front/' })) kept.add(entry.text())
    await holds('the last event', () => this.#seen.length >= kept.size)
    const times = new Map<string, number>()
    for (const value of this.#seen) times.set(value, (times.get(value) ?? 0) + 1)
    return {
      keys: written.filter(key => !kept.has(key)),
      events: written.filter(key => times.get(key) !== 1),
    }
  }

  async #work(kind: Kind, worker: number, way: Way): Promise<void> {
    for (let at = 0; !this.#isOver; at++) {
      const key = `front/${kind}/${worker}/${at}`
      const attempt = async (what: string, act: () => Promise<unknown>): Promise<boolean> => {
        try {
          await act()
          return true
        } catch (error) {
          this.failures.push({ kind, worker, what: `${what} ${key}`, said: String(error) })
          await pause(AGAIN_MS)
          return false
        }
      }
      if (!(await attempt('put', () => way.put(key)))) continue
      this.#written[kind].push(key)
      await attempt('get', async () => {
        if ((await way.get(key)) !== key) this.lost.push(key)
      })
    }
    await way.close()
  }
}
