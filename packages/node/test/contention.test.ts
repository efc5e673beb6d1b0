import t from 'tap'
import {
  encodeShardCommand,
  groupId,
  leaseId,
  LIMITS,
  pointRange,
  prefixRange,
  rangesOf,
  utf8,
  type ClientRequest,
  type ClientResult,
  type KeyRange,
  type Op,
} from '@kvorum/model'
import { merge, split, startsAt } from './merges.js'
import type { MiniCluster, MiniNode, MiniOptions } from './miniCluster.js'
import { ALL, get, put, reply } from './requests.js'
import { heldLocks, locks, putOp, puts, revisionOf, threeShards, write } from './threeShards.js'

/** Many transactions across shards at once. The shards start at '', 'h' and 'p'. */

const ENTRIES_PER_TRANSACTION = 5
/** Has the keys 'a' and 'k'. */
const LEASE = leaseId(7n)
const EMPTY_LEASE = leaseId(8n)

function started(options: MiniOptions = {}): MiniCluster {
  const cluster = threeShards(options)
  const node = cluster.nodes[0]!
  for (const id of [LEASE, EMPTY_LEASE]) reply(cluster.ask(node, { kind: 'leaseGrant', id, ttl: 600 }))
  for (const key of ['a', 'k']) reply(cluster.ask(node, put(key, '1', LEASE)))
  cluster.until(() => locks(cluster) === 0)
  return cluster
}

/** Puts `key` if `guard` exists. */
const fenced = (guard: string, key: string): ClientRequest =>
  write({
    kind: 'txn',
    compares: [{ range: pointRange(utf8(guard)), target: 'create', result: 'greater', operand: 0 }],
    success: [putOp(key)],
    failure: [],
  })

const del = (range: KeyRange): ClientRequest => write({ kind: 'delete', range, prevKv: false })

const entriesIn = ({ nodes }: MiniCluster): number =>
  [1, 2, 3].reduce((sum, id) => sum + nodes[0]!.state.groups.get(groupId(id))!.machine.applied, 0)

const preparedIn = ({ nodes }: MiniCluster, id: number): number =>
  nodes[0]!.state.groups.get(groupId(id))!.machine.revisions.transactions.prepared.length

/** Twelve clients in closed loops. They start one after another, so their locks always overlap. */
class Load {
  readonly results: ClientResult[] = []
  readonly #cluster: MiniCluster
  readonly #next: (client: number) => ClientRequest
  readonly #open: number[] = []

  constructor(cluster: MiniCluster, next: (client: number) => ClientRequest) {
    this.#cluster = cluster
    this.#next = next
    this.until(() => this.results.length >= 48)
  }

  until(condition: () => boolean): void {
    this.#cluster.until(() => {
      this.#step()
      return condition()
    })
  }

  /** Sends one more request while the load goes on. */
  ask(request: ClientRequest): ClientResult {
    const node = this.#nodeOf(0)
    const id = node.request(request, 300)
    this.until(() => node.results.has(id))
    return node.results.get(id)!
  }

  #step(): void {
    if (this.#open.length < 12) this.#send(this.#open.length)
    for (const [client, id] of this.#open.entries()) {
      const result = this.#nodeOf(client).results.get(id)
      if (result === undefined) continue
      this.results.push(result)
      this.#send(client)
    }
  }

  #send(client: number): void {
    this.#open[client] = this.#nodeOf(client).request(this.#next(client))
  }

  #nodeOf(client: number): MiniNode {
    return this.#cluster.nodes[client % 3]!
  }
}

/** Sends them all at once, and waits until nothing is left of them. */
function burst(cluster: MiniCluster, requests: readonly ClientRequest[], nodes = 1): ClientResult[] {
  const ids = requests.map((request, at) => cluster.nodes[at % nodes]!.request(request))
  const results = (): (ClientResult | undefined)[] =>
    ids.map((id, at) => cluster.nodes[at % nodes]!.results.get(id))
  cluster.until(() => !results().includes(undefined) && locks(cluster) === 0)
  return results().map(result => result!)
}

const times = (count: number, make: (at: number) => ClientRequest): ClientRequest[] =>
  Array.from({ length: count }, (_, at) => make(at))

void t.test('transactions of one node on the same keys commit in order, and none is aborted', async t => {
  const cluster = started()
  const before = entriesIn(cluster)
  const revisions = burst(
    cluster,
    times(40, () => puts('k', 'z')),
  ).map(revisionOf)
  t.strictSame(
    revisions,
    revisions.toSorted((a, b) => a - b),
  )
  t.equal(entriesIn(cluster) - before, 40 * ENTRIES_PER_TRANSACTION)
  t.equal(cluster.nodes[0]!.state.transactions.admitted.length, 0)
  t.equal(cluster.nodes[0]!.level, 1, 'writers alone do not raise the level')
})

void t.test('with hundreds from all nodes, none times out and few are aborted', async t => {
  const cluster = started()
  const before = entriesIn(cluster)
  t.ok(
    burst(
      cluster,
      times(200, () => puts('k', 'z')),
      3,
    ).every(({ ok }) => ok),
  )
  t.ok(entriesIn(cluster) - before < 2 * 200 * ENTRIES_PER_TRANSACTION)
})

void t.test('one that times out while it waits is not applied, and holds up nobody', async t => {
  const cluster = started()
  const node = cluster.nodes[0]!
  const ids = [node.request(puts('k', 'z'), 3), node.request(puts('k', 'y'), 2), node.request(puts('k', 'x'))]
  cluster.until(() => node.results.has(ids[2]!))
  const refused = { ok: false, error: { outcome: 'notApplied' } }
  t.match(
    ids.map(id => node.results.get(id)),
    [refused, refused, { ok: true }],
  )
  t.match(reply(cluster.ask(node, get({ start: utf8('p'), end: null }))), { op: { count: 1 } })
})

/** Every shard is on a node of its own. Returns the first shard's, and the one that was killed. */
function withShardDown(group: number): { cluster: MiniCluster; node: MiniNode; lost: MiniNode } {
  const cluster = threeShards({ nodes: 5, replicas: 1 })
  const [node, lost] = [cluster.leaderOf(1)!, cluster.leaderOf(group)!]
  lost.kill()
  cluster.run(500)
  return { cluster, node, lost }
}

/** A little more than a coordinator waits for a shard. */
const STEP_MS = 1_500

void t.test('one that waits for a shard that is down makes way for others', async t => {
  const { cluster, node } = withShardDown(3)
  const stuck = node.request(puts('a', 'z'))
  const behind = node.request(puts('a', 'k'))
  t.ok(cluster.ask(node, puts('b', 'k'), 100).ok, 'nothing waits for one that is itself waiting')
  cluster.until(() => node.results.has(behind))
  t.ok(node.results.get(behind)!.ok)
  t.notOk(node.results.has(stuck))
})

void t.test(
  'many that need a shard that is down delay others only once, and commit when it is back',
  async t => {
    const { cluster, node, lost } = withShardDown(3)
    const stuck = times(8, at => puts('a', `z${at}`)).map(request => node.request(request))
    t.ok(cluster.ask(node, puts('a', 'k'), STEP_MS).ok)
    t.ok(cluster.ask(node, puts('a', 'k'), 100).ok)
    lost.restart()
    cluster.until(() => stuck.every(id => node.results.has(id)))
    t.ok(stuck.every(id => node.results.get(id)!.ok))
  },
)

void t.test('one that has died and cannot end in a shard that is down makes way, too', async t => {
  const { cluster, node } = withShardDown(3)
  const other = cluster.leaderOf(2)!
  // Its node has the lower id, so it is the older one.
  node.request(puts('a', 'k'))
  other.request(puts('a', 'z'))
  cluster.run(100)
  t.equal(heldLocks(cluster), 0)
  t.ok(cluster.ask(other, puts('a', 'k'), STEP_MS).ok)
})

void t.test('while the primary is down, the other shard is unlocked and stays so', async t => {
  const { cluster, node } = withShardDown(2)
  node.request(puts('k', 'z'))
  cluster.run(2 * STEP_MS)
  for (let at = 0; at <= LIMITS.transactionsMax; at++) node.request(puts(`k${at}`, `z${at}`))
  cluster.run(20)
  t.equal(heldLocks(cluster), 0)
  t.ok(cluster.ask(node, puts('a', 'z'), 100).ok)
})

void t.test('a primary that was down is unlocked as soon as it is back', async t => {
  const cluster = threeShards({ nodes: 5, replicas: 1 })
  const [node, primary] = [cluster.leaderOf(1)!, cluster.leaderOf(2)!]
  reply(cluster.ask(node, puts('k', 'z')))
  cluster.until(() => locks(cluster) === 0)
  // The other shard votes too late for a commit.
  const other = cluster.leaderOf(3)!
  other.diskDelay = 200
  node.request(puts('k', 'z'), 100)
  cluster.until(() => heldLocks(cluster) === 1)
  primary.kill()
  other.diskDelay = 1
  cluster.run(3 * STEP_MS)
  primary.restart()
  cluster.run(100)
  t.ok(cluster.ask(node, put('k', '2'), 500).ok)
})

void t.test('only so many wait for a hot key, or for a shard that is down', async t => {
  const { cluster, node } = withShardDown(3)
  cluster.ask(node, puts('b', 'z'), STEP_MS)
  for (const request of [puts('b', 'z'), puts('a', 'k')]) {
    for (let at = 0; at <= LIMITS.transactionsWaitingMax; at++) node.request(request)
    t.match(cluster.ask(node, request, 100), { error: { code: 'tooManyRequests', outcome: 'notApplied' } })
  }
})

void t.test('a hot key goes on committing when more arrive than it can take', async t => {
  const cluster = started()
  const node = cluster.nodes[0]!
  const ids = Array.from({ length: 400 }, () => {
    cluster.run(4)
    return node.request(puts('k', 'z'), 200)
  })
  cluster.run(200)
  const committed = ids.slice(200, 300).filter(id => node.results.get(id)!.ok).length
  t.ok(committed > 30 && committed < 100, `${committed} of 100`)
})

void t.test(
  'fenced writes hold their lock key together, and stop at the revision that deletes it',
  async t => {
    const cluster = started()
    const load = new Load(cluster, client => fenced('k', `z${client}`))
    load.until(() => preparedIn(cluster, 2) > 6)
    const deleted = revisionOf(load.ask(del(pointRange(utf8('k')))))
    load.until(() => load.results.filter(result => revisionOf(result) > deleted).length > 24)
    t.match(
      load.results.map(reply),
      load.results.map(result => ({ op: { succeeded: revisionOf(result) < deleted } })),
    )
  },
)

void t.test('with an older member they take turns', async t => {
  const cluster = started({ levels: [9, 9, 8] })
  const load = new Load(cluster, client => fenced('k', `z${client}`))
  let most = 0
  load.until(() => {
    most = Math.max(most, preparedIn(cluster, 2))
    return load.results.length >= 72
  })
  t.equal(most, 1)
  t.ok(load.results.every(({ ok }) => ok))
})

const LOADS: Record<string, (client: number) => ClientRequest> = {
  'transactions on different keys': client => puts(`b${client}`, `z${client}`),
  'transactions on the same keys': () => puts('k', 'z'),
  'writes fenced by a key in the first shard': client => fenced('a', `z${client}`),
  'writes fenced by a key in another shard': client => fenced('k', `z${client}`),
  'puts with one lease': client => put(`z${client}`, '1', LEASE),
}

const REQUESTS: Record<string, ClientRequest> = {
  'a put': put('k', '2'),
  'a transaction': puts('a', 'k'),
  'a read of all keys': get(ALL),
  'deleting a prefix': del(prefixRange(utf8('z'))),
  'deleting all keys': del(ALL),
  'listing the keys of a lease': { kind: 'leaseTimeToLive', id: LEASE, keys: true },
  'revoking a lease in the first shard': { kind: 'leaseRevoke', id: EMPTY_LEASE },
  'revoking a lease across shards': { kind: 'leaseRevoke', id: LEASE },
}

for (const [name, next] of Object.entries(LOADS))
  void t.test(`nothing starves behind ${name}`, async t => {
    for (const [what, request] of Object.entries(REQUESTS))
      t.match(new Load(started(), next).ask(request), { ok: true }, what)

    const cluster = started()
    const load = new Load(cluster, next)
    for (const [request, count] of [
      [split('j'), 4],
      [merge(2, 4), 3],
    ] as const) {
      reply(load.ask(request))
      load.until(() => startsAt(cluster.nodes[0]!).length === count)
    }
    t.ok(
      load.results.every(({ ok }) => ok),
      'a split and a merge',
    )
  })

void t.test('reads go on while puts keep failing because their lease is gone', async t => {
  const load = new Load(started(), client => put(`z${client}`, '1', 99n))
  t.match(load.results[0], { error: { code: 'leaseNotFound' } })
  t.match(load.ask(get(ALL)), { ok: true })
})

void t.test('a lease expires during transactions on other keys', async t => {
  const cluster = started()
  const load = new Load(cluster, client => puts(`b${client}`, `z${client}`))
  reply(load.ask({ kind: 'leaseGrant', id: leaseId(9n), ttl: 1 }))
  reply(load.ask(put('c', '1', 9n)))
  const expired = cluster.now + 1_200
  load.until(() => cluster.now > expired)
  t.match(reply(load.ask(get(pointRange(utf8('c'))))), { op: { count: 0 } })
})

void t.test('a lease is revoked while its session keeps writing across shards', async t => {
  const cluster = started()
  const opened = reply(cluster.ask(cluster.nodes[0]!, { kind: 'sessionOpen', lease: EMPTY_LEASE }))
  if (opened.kind !== 'sessionOpened') throw new Error('no session')
  let sequence = 0
  const load = new Load(cluster, client => {
    const op: Op = {
      kind: 'txn',
      compares: [],
      success: [`k${client}`, `z${client}`].map(putOp),
      failure: [],
    }
    const session = {
      session: opened.id,
      sequence: ++sequence,
      acknowledgedBelow: Math.max(1, sequence - 100),
    }
    const command = encodeShardCommand({ kind: 'write', op }, { authRevision: null, session })
    return { kind: 'write', ranges: rangesOf(op), command }
  })
  t.ok(load.results.every(({ ok }) => ok))
  t.match(load.ask({ kind: 'leaseRevoke', id: EMPTY_LEASE }), { ok: true })
})
