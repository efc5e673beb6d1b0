import { connect, type KvorumClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { succeeds, kvorum } from '../process/realEtcd.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds } from '../process/until.js'
import { startCutCluster } from './cutCluster.js'
import { Doors } from './doors.js'

t.setTimeout(900_000)

const ONE_WAY_MS = 40
const MAX_AGE_MS = 1_000
const READS = 500
/** One in each of the four shards that some of the clusters have. */
const KEYS = ['a', 'h', 'o', 'u'] as const
const FOUR_SHARDS = ['--initial-split-keys=g,n,t']

/** Three voters in one place; in another one a learner and a client, which reach the first only over a long line. */
interface Places {
  readonly voters: readonly ServerProcess[]
  readonly learner: ServerProcess
  /** In the place of the voters. */
  readonly home: KvorumClient
  /** In that of the learner. */
  readonly away: KvorumClient
  readonly cut: () => void
  readonly mend: () => void
}

async function startPlaces(t: Test, flags: readonly string[]): Promise<Places> {
  const { cluster, network, joined } = await startCutCluster(t, flags)
  const { server: learner, peerUrl } = await cluster.newcomer('away')
  const clientOf = async (endpoints: readonly string[]): Promise<KvorumClient> => {
    const db = await connect({ endpoints })
    t.teardown(() => db.close())
    return db
  }
  const home = await clientOf(cluster.endpoints)
  for (const key of KEYS) await home.put(key, '0')
  await home.addMember([peerUrl], { learner: true })
  learner.start()
  await joined(learner)
  const doors = new Doors(ONE_WAY_MS)
  t.teardown(() => doors.close())
  const links = cluster.nodes.flatMap(({ plan }): [string, string][] => [
    ['away', plan.name],
    [plan.name, 'away'],
  ])
  for (const [from, to] of links) network.slow(from, to, ONE_WAY_MS)
  for (const { plan } of cluster.nodes) await doors.open(plan.clientUrl)
  const away = await clientOf([learner.plan.clientUrl, ...doors.endpoints])
  const alone = await clientOf([learner.plan.clientUrl])
  const hasAll = async (): Promise<boolean> =>
    (await alone.range({ prefix: '' }, { maxAgeMs: MAX_AGE_MS }).catch(() => null))?.count === KEYS.length
  await holds('the learner to have everything', hasAll)
  return {
    voters: cluster.nodes,
    learner,
    home,
    away,
    cut: () => {
      for (const [from, to] of links) network.cut(from, to)
      doors.isSilent = true
    },
    mend: () => {
      network.mend()
      doors.isSilent = false
    },
  }
}

/** Ranges that these members have answered to clients. */
async function answeredBy(members: readonly ServerProcess[]): Promise<number> {
  const pages = await Promise.all(members.map(member => member.get('/metrics')))
  const counts = pages.flatMap(({ body }) => [
    ...body.matchAll(/^grpc_server_handled_total\{[^}]*grpc_method="Range"[^}]*\} (\d+)$/gm),
  ])
  return counts.reduce((sum, [, count]) => sum + Number(count), 0)
}

const keyAt = (at: number): string => KEYS[at % KEYS.length]!

async function medianOf(reads: number, read: (at: number) => Promise<unknown>): Promise<string> {
  const times: number[] = []
  for (let at = 0; at < reads; at++) {
    const begun = performance.now()
    await read(at)
    times.push(performance.now() - begun)
  }
  return `${times.sort((a, b) => a - b)[reads >> 1]!.toFixed(1)} ms`
}

/** What was written, and when that was known. */
type Written = { readonly value: number; readonly at: number }[]

/** Reads while others write; whatever is older than it may be. */
async function tooOldIn({ home, away }: Places): Promise<string[]> {
  const written = new Map(KEYS.map((key): [string, Written] => [key, []]))
  let isOver = false
  const write = async (): Promise<void> => {
    for (let value = 1; !isOver; value++) {
      const key = keyAt(value)
      await home.put(key, String(value))
      written.get(key)!.push({ value, at: performance.now() })
    }
  }
  const writing = write()
  const wrong: string[] = []
  for (let at = 0; at < READS; at++) {
    const begun = performance.now()
    const found = Number((await away.get(keyAt(at), { maxAgeMs: MAX_AGE_MS }))?.text())
    const known = written.get(keyAt(at))!.filter(each => each.at <= begun - MAX_AGE_MS)
    const least = known.at(-1)?.value ?? 0
    if (found < least) wrong.push(`${found}, and not ${least}`)
  }
  isOver = true
  await writing
  return wrong
}

/** Until a read is refused. What was read more than the age after `since`, and is not `value`. */
async function oldUntilRefused(
  t: Test,
  { away }: Places,
  value: string,
  since: number,
): Promise<(string | undefined)[]> {
  const wrong: (string | undefined)[] = []
  for (;;) {
    const begun = performance.now()
    try {
      const found = (await away.get('a', { maxAgeMs: MAX_AGE_MS }))?.text()
      if (found !== value && begun >= since + MAX_AGE_MS) wrong.push(found)
    } catch (error) {
      t.match(error, { code: 'ERR_KV_TOO_OLD', outcome: 'notApplied' }, 'and says why')
      return wrong
    }
  }
}

for (const shards of [1, 4])
  t.test(`shards: ${shards}; reads of a bounded age far away from the voters`, async t => {
    const places = await startPlaces(t, shards === 1 ? [] : FOUR_SHARDS)
    const { voters, learner, home, away } = places
    const far = await medianOf(50, at => away.get(keyAt(at)))
    const before = [await answeredBy([learner]), await answeredBy(voters)] as const
    const near = await medianOf(READS, at => away.get(keyAt(at), { maxAgeMs: MAX_AGE_MS }))
    const byLearner = (await answeredBy([learner])) - before[0]
    const byVoters = (await answeredBy(voters)) - before[1]
    t.comment(`median of reads: ${far}; of a bounded age: ${near}`)
    t.ok(byLearner > 10 * byVoters, `the learner has answered ${byLearner}, the voters ${byVoters}`)
    t.same(await tooOldIn(places), [], 'nothing older than it may be while others write')

    const endpoint = `--endpoints=${new URL(learner.plan.clientUrl).host}`
    const got = kvorum('get', 'a', '--print-value-only', '--max-age=5s', endpoint)
    t.match(await succeeds(t, got, 'the command'), /^\d+\n$/)
    t.match(await learner.get('/kv/a?maxAge=5s'), { status: 200, body: /^\d+$/ })
    t.match(await learner.get('/kv/a'), { status: 503, body: /"learner"/ })

    const old = (await home.get('a'))!.text()
    await holds('it to be there', async () => (await learner.get('/kv/a?maxAge=500ms')).body === old)
    places.cut()
    await home.put('a', 'new')
    t.same(
      await oldUntilRefused(t, places, 'new', performance.now()),
      [],
      'nothing too old when it is cut off',
    )
    t.match(await learner.get('/kv/a?maxAge=1ms'), { status: 503, body: /"tooOld"/ })
    t.match(
      await learner.get('/kv/a?maxAge=1h'),
      { status: 200, body: old },
      'what may be old is still answered',
    )
    places.mend()
    const isNew = async (): Promise<boolean> =>
      (await away.get('a', { maxAgeMs: MAX_AGE_MS }).catch(() => null))?.text() === 'new'
    await holds('the news to arrive', isNew)
  })
