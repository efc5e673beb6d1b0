import t from 'tap'
import type { ClientRequest, ClientResult, NodeId } from '@kvorum/model'
import { ALL, get, leader, pairs, put } from './requests.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { threeShards } from './threeShards.js'

const AGE_MS = 60
/** What an answer takes for which nobody else is asked: a request and the state store. */
const ALONE_MS = 3

const aged = (maxAgeMs = AGE_MS): ClientRequest => ({ ...get(ALL), maxAgeMs }) as ClientRequest

const ageOf = (result: ClientResult): number => {
  if (!result.ok) throw new Error(`refused: ${result.error.code}`)
  return result.value.header.ageMs ?? 0
}

/** Nothing goes to `node` and nothing comes from it. */
function cutOff(cluster: MiniCluster, node: MiniNode): void {
  const others = cluster.nodes.filter(({ id }) => id !== node.id).map(({ id }): NodeId => id)
  for (const other of others) {
    cluster.cut.add(`${node.id}>${other}`)
    cluster.cut.add(`${other}>${node.id}`)
  }
}

const CLUSTERS = {
  'one shard': () => new MiniCluster(),
  'three shards': () => threeShards(),
}

for (const [name, begin] of Object.entries(CLUSTERS)) {
  t.test(`${name}: a follower answers by itself until its proof is too old`, async t => {
    const cluster = begin()
    const first = leader(cluster)
    const far =
      cluster.nodes.find(node => ![0, 1, 2, 3].some(group => cluster.leaderOf(group) === node)) ?? null
    if (far === null) return t.fail('every member leads a shard')
    for (const key of ['a', 'k', 'z']) cluster.ask(first, put(key, '1'))
    const before = cluster.ask(far, aged())
    t.equal(ageOf(before), 0, 'the first asks the others')
    t.equal(pairs(before).length, 3)
    cluster.run(10)

    cutOff(cluster, far)
    cluster.ask(first, put('a', '2'))
    const cutOffAt = cluster.now
    const answers: ClientResult[] = []
    while (cluster.now < cutOffAt + 2 * AGE_MS) {
      const id = far.request(aged(), 20)
      cluster.until(() => far.results.has(id))
      answers.push(far.results.get(id)!)
    }
    const answered = answers.filter(({ ok }) => ok)
    t.ok(answered.length > 0, 'it goes on for a while')
    t.ok(
      answered.every(result => ageOf(result) < AGE_MS),
      'and says how old its answers may be',
    )
    t.same(new Set(answered.flatMap(pairs)), new Set(pairs(before)))
    t.ok(
      answers.slice(answered.length).every(({ ok }) => !ok) && answers.at(-1)?.ok === false,
      'then no more',
    )
    t.ok(cluster.ask(far, { ...get(ALL, true) } as ClientRequest).ok, 'unlike a serializable read')
  })

  t.test(
    `${name}: whoever reads all the time never waits for the others, and sees what is older`,
    async t => {
      const cluster = begin()
      const first = leader(cluster)
      const far = cluster.nodes.find(node => node !== first)!
      const written = [{ value: 0, at: cluster.now }]
      cluster.ask(first, put('a', '0'))
      cluster.ask(far, aged())
      cluster.run(10)
      const wrong: string[] = []
      for (let value = 1; value < 50; value++) {
        cluster.ask(first, put('a', String(value)))
        written.push({ value, at: cluster.now })
        for (let read = 0; read < 5; read++) {
          const askedAt = cluster.now
          const result = cluster.ask(far, aged())
          const [pair] = pairs(result)
          const found = Number(/=(\d+)@/.exec(pair!)![1])
          const least = written.findLast(({ at }) => at <= askedAt - AGE_MS)?.value ?? 0
          if (found < least) wrong.push(`${found}, and not ${least}`)
          if (ageOf(result) >= AGE_MS) wrong.push(`${ageOf(result)} ms old`)
          if (cluster.now - askedAt > ALONE_MS) wrong.push(`after ${cluster.now - askedAt} ms`)
        }
      }
      t.same(wrong, [])
    },
  )
}
