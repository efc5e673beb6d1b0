import t from 'tap'
import { pointRange, utf8 } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put } from './requests.js'
import { PLAIN, seen } from './watching.js'

const IDS = Array.from({ length: 20 }, (_, at) => at + 1)

/** One stream with watchers of the key `w`. */
function watching(progressNotify: boolean): MiniNode {
  const node = leader(new MiniCluster({ nodes: 1, limits: { watchQueueBytesMax: 50_000 } }))
  node.put({ kind: 'watchOpen', stream: 1 }, 0)
  for (const watchId of IDS) {
    const create = { ...PLAIN, range: pointRange(utf8('w')), watchId, progressNotify }
    node.put({ kind: 'watch', stream: 1, request: { kind: 'create', create } })
  }
  node.cluster.run(5)
  return node
}

/** How many watchers the node looks at while it serves another key. */
function lookedAt(node: MiniNode): number {
  const ids = new Set<number>()
  for (const watcher of node.state.hub.streams.get(1)!.watchers.values())
    for (const [name, first] of Object.entries(watcher)) {
      let value: unknown = first
      const { id } = watcher
      const get = (): unknown => (ids.add(id), value)
      const set = (next: unknown): void => {
        value = next
      }
      if (name !== 'id') Object.defineProperty(watcher, name, { get, set })
    }
  node.cluster.ask(node, put('other', 'v'))
  node.cluster.run(100)
  return ids.size
}

t.test('turns do not look at watchers that wait for no progress notification yet', async t => {
  t.equal(lookedAt(watching(false)), 0)
  const node = watching(true)
  t.ok(lookedAt(node) <= 1)
  node.watch(1, { kind: 'cancel', watchId: 1 })
  const notified = (): number[] =>
    node.watched.filter(({ kind }) => kind === 'progress').map(({ watchId }) => watchId)
  node.cluster.run(1_000)
  t.same(notified(), IDS.slice(1))
  node.cluster.run(500)
  node.cluster.ask(node, put('w', 'v'))
  node.cluster.run(900)
  t.same(notified(), IDS.slice(1), 'an event puts the next one off')
  node.cluster.run(200)
  t.same(notified(), [...IDS.slice(1), ...IDS.slice(1)])
})

t.test(
  'turns do not look at the watchers of a stalled stream, which go on when its client reads',
  async t => {
    const node = watching(false)
    const { cluster } = node
    const values = ['a'.repeat(10_000), 'b']
    for (const value of values) cluster.ask(node, put('w', value))
    node.watch(1, { kind: 'progress' })
    node.watch(1, { kind: 'cancel', watchId: 20 })
    cluster.run(5)
    t.equal(lookedAt(node), 0)
    for (let round = 0; round < 10; round++) {
      node.put({ kind: 'watchConsumed', stream: 1, bytes: 1e6 })
      cluster.run(5)
    }
    const events = values.map((value, at) => `${at + 2} w=${value}`)
    t.ok(IDS.slice(0, -1).every(id => seen(node, id).join() === events.join()))
    t.same(seen(node, 20), [])
    t.equal(node.watched.at(-1)!.kind, 'progress')
  },
)
