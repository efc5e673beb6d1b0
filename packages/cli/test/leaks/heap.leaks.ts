import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { writeHeapSnapshot } from 'node:v8'
import { connect, RawClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { Cluster } from '../process/cluster.js'
import { holds } from '../process/until.js'
import { readCensus } from './census.js'
import { CLIENT_CHORES, HTTP_CHORES, OPERATOR_CHORES, type Chore, type Place } from './chores.js'
import { runFinalizers } from './finalizers.js'

/** The same work is done in three rounds. Whatever holds more objects after each of them is a leak. */

const ROUNDS = [0, 1, 2]
const REPEATS = 40
const ROOT = { username: 'root', password: 'secret' }
const SERVER = fileURLToPath(new URL('snapshotServer.js', import.meta.url))
const FLAGS = [
  '--election-timeout=2000',
  '--initial-split-keys=m',
  '--quotas=prefix:z/=100MB',
  '--rate-limits=prefix:z/=100000',
]

const MAY_GROW: readonly RegExp[] = [
  // These have limits that three rounds do not reach.
  /#events\b|#times\b|#sample\b|#cache\.#ranges|accounted\.runs|cache\.entries|recent\.list|demand\.keys|leases\.heap|stamping\.ending|leasedWrites\.seen|serviceUrlCache/,
  // The log keeps the term and vote of every merged shard, and a shard keeps the transactions that a split divided.
  /#log\.groups|transactions\.ended/,
]

const fileOf = ({ directory }: Cluster, name: string, round: number | 'new'): string =>
  join(directory, `${name}.${round}.heap`)

async function started(t: Test): Promise<Cluster> {
  const cluster = await Cluster.create(t, { flags: FLAGS })
  for (const node of cluster.nodes) {
    const env = { ...process.env, HEAP_FILE: fileOf(cluster, node.plan.name, 'new') }
    node.start({ program: SERVER, env, flags: [`--audit-log=${node.plan.logFile}.audit`] })
  }
  await cluster.healthy()
  return cluster
}

async function signedIn(t: Test, { endpoints }: Cluster): Promise<Place> {
  await using first = await connect({ endpoints })
  await first.users.addRole('root')
  await first.users.add('root', { password: ROOT.password, roles: ['root'] })
  await first.users.enable()
  const options = { endpoints, auth: ROOT, timeoutMs: 30_000 }
  const db = await connect(options)
  // The timeouts of fillHeaderTables have to reach the members as they are.
  const raw = new RawClient({ ...options, attemptTimeoutMs: 600_000 })
  t.teardown(() => Promise.all([db.close(), raw.close()]))
  return { db, raw, options, url: endpoints[0]!, headers: {}, signal: new AbortController().signal }
}

async function tokenFrom(url: string): Promise<string> {
  const body = JSON.stringify({ name: ROOT.username, password: ROOT.password })
  const response = await fetch(`${url}/v3/auth/authenticate`, { method: 'POST', body })
  return ((await response.json()) as { token: string }).token
}

async function repeat(
  place: Place,
  chores: Record<string, Chore>,
  lanes: number,
  round: number,
): Promise<void> {
  for (const [name, chore] of Object.entries(chores)) {
    let next = 0
    const lane = async (): Promise<void> => {
      while (next < REPEATS) await chore(place, `${name.toLowerCase()}-${round}-${next++}`)
    }
    await Promise.all(Array.from({ length: lanes }, lane))
  }
}

/** An HTTP/2 header table holds 4 KiB, and a timeout takes 50 bytes of it. */
const TIMEOUTS_TO_FILL = 100
let newTimeoutMs = 30_000

/**
 * Each connection's header table keeps the timeouts that it has seen, so it would look like a leak until it is full. Even then
 * it gains objects when short headers replace long ones. Afterwards, those of the long-lived clients hold the same number.
 */
async function fillHeaderTables({ db, raw }: Place, { endpoints }: Cluster): Promise<void> {
  for (let count = 0; count < TIMEOUTS_TO_FILL; count++) {
    const options = { timeoutMs: (newTimeoutMs += 100) }
    for (const endpoint of endpoints) {
      await db.status(endpoint, options)
      // A raw client takes the members in turn.
      await raw.call('etcdserverpb.Maintenance/Status', {}, options)
    }
  }
}

/** The sessions and tokens of closed clients would last for minutes. */
async function tidyUp({ db, raw }: Place): Promise<void> {
  await Promise.allSettled((await db.leases()).map(id => db.revokeLease(id)))
  await db.users.setPassword('root', ROOT.password)
  // A raw stream would not sign in again by itself.
  await raw.call('etcdserverpb.KV/Range', { key: Buffer.from('a') })
  await db.compact((await db.put('a', '')).revision, { physical: true })
}

/** Rows on their way to the store would look like a leak. A member sends a snapshot only when its store has all that it has applied. */
async function untilStored({ db }: Place, { endpoints }: Cluster): Promise<void> {
  await db.put('a', '')
  for (const endpoint of endpoints) {
    const raw = new RawClient({ endpoints: endpoint, auth: ROOT })
    await raw.call('etcdserverpb.KV/Range', { key: Buffer.from('a') })
    const stream = await raw.stream('etcdserverpb.Maintenance/Snapshot')
    stream.send({})
    stream.halfClose()
    for await (const _ of stream);
    await raw.close()
  }
}

async function saveHeaps(cluster: Cluster, round: number): Promise<void> {
  await runFinalizers()
  for (const { pid } of cluster.nodes) process.kill(pid!, 'SIGUSR2')
  writeHeapSnapshot(fileOf(cluster, 'client', round))
  for (const { plan } of cluster.nodes) {
    await holds(`the heap of ${plan.name}`, () => existsSync(fileOf(cluster, plan.name, 'new')))
    renameSync(fileOf(cluster, plan.name, 'new'), fileOf(cluster, plan.name, round))
  }
  await cluster.healthy()
}

function leaksOf(cluster: Cluster, name: string): string[] {
  const heaps = ROUNDS.map(round => readCensus(fileOf(cluster, name, round)))
  return [...heaps.at(-1)!.keys()].flatMap(holder => {
    const counts = heaps.map(heap => heap.get(holder) ?? 0)
    const grows = counts.slice(1).every((count, at) => count - counts[at]! >= REPEATS / 2)
    return grows && !MAY_GROW.some(known => known.test(holder)) ? [`${holder}: ${counts.join(', ')}`] : []
  })
}

t.setTimeout(900_000)
t.test('members and a client remember nothing of finished work', { timeout: 900_000 }, async t => {
  const cluster = await started(t)
  const place = await signedIn(t, cluster)
  const plantedLeak: object[] = []
  Object.assign(globalThis, { plantedLeak })
  const planted: Chore = async () => plantedLeak.push({})
  await fillHeaderTables(place, cluster)
  for (const round of ROUNDS) {
    place.headers['authorization'] = `Bearer ${await tokenFrom(place.url)}`
    await repeat(place, { planted, ...CLIENT_CHORES, ...HTTP_CHORES }, 4, round)
    await repeat(place, OPERATOR_CHORES, 1, round)
    await tidyUp(place)
    await fillHeaderTables(place, cluster)
    await untilStored(place, cluster)
    await saveHeaps(cluster, round)
  }
  t.match(leaksOf(cluster, 'client').join('\n'), /^.*plantedLeak.*$/, 'the client has only the planted leak')
  for (const { plan } of cluster.nodes) t.strictSame(leaksOf(cluster, plan.name), [], plan.name)
})
