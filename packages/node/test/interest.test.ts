import t from 'tap'
import { groupId, pointRange, utf8, type ClientRequest, type WatchCreate } from '@kvorum/model'
import { holdBack } from './heldBack.js'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { put } from './requests.js'
import { puts, revisionOf } from './threeShards.js'
import { isCreated, seen, told, watch } from './watching.js'

/** A member without a replica asks the leader only for what its watchers want. */

const key = (name: string) => pointRange(utf8(name))

interface Watched {
  readonly cluster: MiniCluster
  readonly writer: MiniNode
  /** It has no replica, and watch 1 is of the key "b". */
  readonly member: MiniNode
}

function watched(): Watched {
  const cluster = new MiniCluster({ nodes: 4, replicas: 3 })
  cluster.until(() => [0, 1].every(group => cluster.leaderOf(group) !== undefined))
  const writer = cluster.leaderOf(1)!
  const member = cluster.nodes.find(({ state }) => !state.groups.has(groupId(1)))!
  for (const name of ['a', 'b']) cluster.ask(writer, put(name, 'old'))
  watch(member, 1, { range: key('b') })
  cluster.until(() => isCreated(member, 1))
  return { cluster, writer, member }
}

/** Each event of a watch, as "key: previous value -> value". */
const changes = (member: MiniNode, id: number): string[] =>
  told(member, id)
    .flatMap(response => (response.kind === 'events' ? response.events : []))
    .map(({ kv, prev }) => `${text(kv.key)}: ${prev === null ? '' : text(prev.value)} -> ${text(kv.value)}`)

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

t.test('pages are of the watched keys, and have previous values only if somebody wants them', async t => {
  const { cluster, writer, member } = watched()
  let asked: ClientRequest | null = null
  cluster.isLost = parcel => {
    if (parcel.kind === 'request' && parcel.request.kind === 'history') asked = parcel.request
    return false
  }
  cluster.ask(writer, put('b', '1'))
  cluster.until(() => seen(member, 1).length === 1)
  t.match(asked, { range: key('b'), prev: false })

  watch(member, 2, { range: key('d'), prevKv: true })
  cluster.until(() => isCreated(member, 2))
  cluster.ask(writer, put('b', '2'))
  cluster.until(() => seen(member, 1).length === 2)
  t.match(asked, { range: { start: utf8('b'), end: key('d').end }, prev: true })
})

const NEWCOMERS: readonly [string, Partial<WatchCreate>, string][] = [
  ['another key', { range: key('a') }, 'a:  -> 1'],
  ['previous values', { range: key('b'), prevKv: true }, 'b: old -> 1'],
]

for (const [wanted, create, change] of NEWCOMERS) {
  t.test(`a newcomer that wants ${wanted} is not served from earlier pages`, async t => {
    const { cluster, writer, member } = watched()
    const startRevision = revisionOf(cluster.ask(writer, puts('a', 'b')))
    cluster.until(() => seen(member, 1).length === 1)
    watch(member, 2, { startRevision, ...create })
    cluster.run(100)
    t.same(changes(member, 2), [change])
  })

  t.test(`a newcomer that wants ${wanted} is not served from the page that is on its way`, async t => {
    const { cluster, writer, member } = watched()
    const page = holdBack(cluster, parcel => parcel.kind === 'request' && parcel.request.kind === 'history')
    const startRevision = revisionOf(cluster.ask(writer, puts('a', 'b')))
    page.untilCaught()
    watch(member, 2, { startRevision, ...create })
    cluster.until(() => isCreated(member, 2))
    page.release()
    cluster.run(100)
    t.same(changes(member, 1), ['b:  -> 1'])
    t.same(changes(member, 2), [change])
  })
}
