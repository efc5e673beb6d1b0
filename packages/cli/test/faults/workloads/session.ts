import { RawClient, type Entry, type Keyspace } from '@kvorum/client'
import { pause } from '../../process/until.js'
import { checkSession, type SessionWrite } from '../check/session.js'
import { inEveryShard } from './keys.js'
import { failedCall, PACE_MS, plainOptions, Workers } from './workers.js'
import type { Findings, StartWorkload } from './workload.js'

/** Seconds. A session is used far shorter than this, so it needs no renewal. */
const TTL = 600
const WRITES_PER_SESSION = 40
const ATTEMPT_MS = 1_000

/** Every write is sent to one member after another until two have answered. It must be applied once, with the same answer each time. */
export const startSession: StartWorkload = ({ endpoints }, random) => {
  const workers = new Workers(endpoints)
  const writes: SessionWrite[] = []
  let repeated = 0
  const write = async (header: string): Promise<void> => {
    const keys = random.shuffle(inEveryShard(`session/${writes.length}`)).slice(0, random.int(1, 2))
    const answers: number[] = []
    writes.push({ keys, answers })
    for (let at = random.int(1, endpoints.length); answers.length < 2; at++) {
      if (workers.stopping) return
      const revision = await send(endpoints[at % endpoints.length]!, header, keys)
      if (revision !== null) answers.push(revision)
      await pause(PACE_MS)
    }
    repeated++
  }
  workers.repeat(async (_, endpoint) => {
    const session = await open(endpoint)
    for (let sequence = 1; sequence <= WRITES_PER_SESSION && !workers.stopping; sequence++)
      await write(`${session}:${sequence}:${sequence}`)
  })
  return {
    progress: () => repeated,
    close: () => workers.close(),
    async check() {
      await workers.stop()
      return check(workers.reader, writes)
    },
  }
}

async function open(endpoint: string): Promise<bigint> {
  const client = new RawClient(plainOptions(endpoint))
  try {
    const opened = await client.call('kvorum.v1.Sessions/Open', { ttl: TTL }).catch(failedCall)
    if (opened !== null) return opened.session
    // The previous release needs a lease from the client.
    const { ID: lease } = await client.call('etcdserverpb.Lease/LeaseGrant', { TTL })
    return (await client.call('kvorum.v1.Sessions/Open', { lease })).session
  } finally {
    await client.close()
  }
}

/** Over HTTP, because the client library never repeats a write that was answered. Returns its revision, or null if it failed. */
async function send(endpoint: string, header: string, keys: readonly string[]): Promise<number | null> {
  const puts = keys.map(key => ({ key: btoa(key) }))
  const [call, request] =
    puts.length === 1 ? ['put', puts[0]] : ['txn', { success: puts.map(put => ({ request_put: put })) }]
  const body = await fetch(`${endpoint}/v3/kv/${call}`, {
    method: 'POST',
    headers: { 'kvorum-session': header },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(ATTEMPT_MS),
  })
    .then(response => response.json() as Promise<{ readonly header?: { readonly revision: string } }>)
    .catch(() => null)
  return body?.header === undefined ? null : Number(body.header.revision)
}

async function check(db: Keyspace, writes: readonly SessionWrite[]): Promise<Findings> {
  const stored = new Map<string, Entry>()
  // One revision for all shards: a write that timed out may still be applied.
  const { revision } = await db.range({ all: true }, { limit: 1 })
  for (const prefix of inEveryShard('session/'))
    for await (const entry of db.entries({ prefix }, { revision })) stored.set(entry.name, entry)
  return {
    checked: writes.filter(({ answers }) => answers.length > 1).length,
    problems: writes.flatMap(write => [...checkSession(write, stored)]),
    history: writes,
  }
}
