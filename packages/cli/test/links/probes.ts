import type { ServerProcess } from '../process/serverProcess.js'
import { holds, pause } from '../process/until.js'

/** One key in each of the four shards that some of the clusters have. */
const KEYS = ['a', 'h', 'o', 'u'] as const
const PAUSE_MS = 20
/** Of one request: far more than it may take, so that one that hangs is seen as that. */
const PATIENCE_MS = 30_000

const text = (key: string): string => Buffer.from(key).toString('base64')

/** One kind of request at one member, again and again, and how long it went without success at most. */
interface Probe {
  readonly kind: string
  readonly server: ServerProcess
  successes: number
  last: number
  longest: number
}

/** Every kind of request at every member, each from a client of its own that knows only that member. */
export class Probes {
  readonly #probes: Probe[] = []
  readonly #workers: Promise<void>[] = []
  readonly #end = new AbortController()
  #serial = 0

  constructor(servers: readonly ServerProcess[]) {
    for (const server of servers) {
      const own = server.plan.name
      this.#repeat(server, 'write', n => this.#post(server, 'kv/put', this.#put(`${KEYS[n % 4]!}/${own}`)))
      this.#repeat(server, 'read', n => this.#post(server, 'kv/range', { key: text(KEYS[n % 4]!) }))
      const success = () => KEYS.map(key => ({ request_put: this.#put(`${key}/over/${own}`) }))
      this.#repeat(server, 'transaction', () => this.#post(server, 'kv/txn', { success: success() }))
      this.#repeat(server, 'lease', () => this.#post(server, 'lease/grant', { TTL: 60 }))
      this.#workers.push(this.#watch(server))
    }
  }

  /** Until each has succeeded so many times more. */
  async progress(times: number): Promise<void> {
    const progressed = this.#probes.map(probe => {
      const wanted = probe.successes + times
      return holds(`${probe.kind} at ${probe.server.plan.name}`, () => probe.successes >= wanted)
    })
    await Promise.all(progressed)
  }

  /** The longest time without success since the last call, by kind, in milliseconds. */
  takeLongest(): Map<string, number> {
    const longest = new Map<string, number>()
    for (const probe of this.#probes) {
      longest.set(probe.kind, Math.max(longest.get(probe.kind) ?? 0, Math.round(probe.longest)))
      probe.longest = 0
    }
    return longest
  }

  async stop(): Promise<void> {
    this.#end.abort()
    await Promise.all(this.#workers)
  }

  #put(key: string): object {
    return { key: text(key), value: text(String(++this.#serial)) }
  }

  #probe(server: ServerProcess, kind: string): Probe {
    const probe: Probe = { kind, server, successes: 0, last: performance.now(), longest: 0 }
    this.#probes.push(probe)
    return probe
  }

  #repeat(server: ServerProcess, kind: string, ask: (n: number) => Promise<boolean>): void {
    const probe = this.#probe(server, kind)
    const work = async (): Promise<void> => {
      for (let n = 0; !this.#end.signal.aborted; n++) {
        if (await ask(n)) succeeded(probe)
        await pause(PAUSE_MS)
      }
    }
    this.#workers.push(work())
  }

  async #post(server: ServerProcess, path: string, body: object): Promise<boolean> {
    try {
      const response = await this.#fetch(server, path, body, AbortSignal.timeout(PATIENCE_MS))
      await response.text()
      return response.ok
    } catch {
      return false
    }
  }

  #fetch(server: ServerProcess, path: string, body: object, signal: AbortSignal): Promise<Response> {
    return fetch(`${server.plan.clientUrl}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      signal: AbortSignal.any([this.#end.signal, signal]),
    })
  }

  /** Of all keys: any event is news. */
  async #watch(server: ServerProcess): Promise<void> {
    const probe = this.#probe(server, 'watch')
    const create = { create_request: { key: text('a'), range_end: text('z') } }
    while (!this.#end.signal.aborted) {
      try {
        const { body } = await this.#fetch(server, 'watch', create, this.#end.signal)
        if (body === null) throw new Error('a watch without an answer')
        for await (const chunk of body) if (Buffer.from(chunk).includes('"events"')) succeeded(probe)
      } catch {
        await pause(PAUSE_MS)
      }
    }
  }
}

function succeeded(probe: Probe): void {
  const now = performance.now()
  probe.longest = Math.max(probe.longest, now - probe.last)
  probe.last = now
  probe.successes++
}
