import t, { type Test } from 'tap'
import {
  pointRange,
  refuse,
  watchResponseBytes,
  type AuthState,
  type KvNode,
  type WatchCreate,
  type WatchRequest,
  type WatchResponse,
} from '@kvorum/model'
import type { AuthCommand } from '@kvorum/placement'
import { AuthService } from '#src/auth/authService.js'
import { GuardedWatch } from '#src/auth/guardedWatch.js'
import { nodeThrough } from '#src/auth/nodeThrough.js'
import { SimpleTokens } from '#src/auth/simpleTokens.js'
import { bytes, withServer } from './caller.js'
import type { FakeNode, FakeWatch } from './fakeNode.js'
import { until } from './harness.js'
import { after, withUsers } from './users.js'

/** Users or roles change after a watch was allowed, and before the shards hear of the watch. */

const TIMEOUT_MS = 1_000
const OUTDATED = { reason: 'revision of auth store is old', code: 'authOutdated' } as const
const UNRELATED: AuthCommand = { kind: 'userAdd', name: 'other', password: bytes('') }

/** A stream of the user `reader`, at a member that learns of a change only by a barrier. */
class Race {
  readonly got: WatchResponse[] = []
  readonly stream: GuardedWatch
  /** Its shards have this. */
  newest: AuthState
  /** Watches of these keys are in a shard that has not heard of the change. */
  readonly unfenced = new Set<string>()
  now = 0
  /** False: the barrier fails. */
  barrier = (): boolean => true
  readonly #node: FakeNode

  constructor(t: Test, node: FakeNode, change: AuthCommand) {
    this.#node = node
    this.newest = after(node.meta.auth, change)
    const limits = {
      requestTimeoutMs: TIMEOUT_MS,
      requestsPerUserMax: 1,
      watchersPerUserMax: 3,
      grantsPerUserMax: 1,
    }
    const auth = new AuthService(new SimpleTokens(1000), limits, () => this.now)
    const caller = { token: '', certificateName: 'reader' }
    this.stream = new GuardedWatch(this.#lagging(), auth, caller, each => this.got.push(each))
    t.teardown(() => this.stream.close())
  }

  get inner(): FakeWatch {
    return [...this.#node.streams][0]!
  }

  create(...ids: number[]): void {
    for (const watchId of ids) {
      const create = { watchId, range: pointRange(bytes(`r/${watchId}`)), startRevision: 0 } as WatchCreate
      this.stream.send({ kind: 'create', create })
    }
  }

  /** The first responses, as "kind id" or "refused code". */
  async told(count: number): Promise<string[]> {
    await until(() => this.got.length >= count, `${count} responses`)
    return this.got.map(each => `${each.kind} ${each.kind === 'refused' ? each.code : each.watchId}`)
  }

  #lagging(): KvNode {
    const node = this.#node
    return nodeThrough(node, {
      request: async (asked, options) => {
        node.meta.auth = this.newest
        return this.barrier() ? node.request(asked, options) : refuse('noLeader')
      },
      openWatch: receive => {
        const inner = node.openWatch(receive)
        return {
          send: request => setImmediate(() => inner.send(this.#fenced(request))),
          consumed: count => inner.consumed(count),
          close: () => inner.close(),
        }
      },
    })
  }

  #fenced(request: WatchRequest): WatchRequest {
    if (request.kind !== 'create') return request
    const { create } = request
    const passes = create.authRevision === this.newest.fence || this.unfenced.has(`r/${create.watchId}`)
    return passes ? request : { kind: 'create', create: { refusal: OUTDATED, ...create } }
  }
}

function race(
  name: string,
  run: (t: Test, race: Race) => Promise<void>,
  change: AuthCommand = UNRELATED,
): void {
  t.test(name, t =>
    withServer(t, async (_caller, server) => {
      await withUsers(server)
      await run(t, new Race(t, server.node, change))
    }),
  )
}

race('a change to another user does not refuse a watch', async (t, race) => {
  race.create(1)
  t.strictSame(await race.told(1), ['created 1'])
  race.stream.consumed(watchResponseBytes(race.got[0]!))
  t.equal(race.inner.waitingBytes, 0, 'the refusal does not count against the stream')
})

race('several creations, and the requests behind them, keep their order', async (t, race) => {
  race.barrier = () => {
    race.stream.send({ kind: 'cancel', watchId: 1 })
    race.create(3)
    return true
  }
  race.create(1, 2)
  t.strictSame(await race.told(4), ['created 1', 'created 2', 'canceled 1', 'created 3'])
})

race(
  'a watch that the change forbids is denied',
  async (t, race) => {
    race.create(1)
    t.strictSame(await race.told(1), ['refused permissionDenied'])
  },
  { kind: 'userRevokeRole', name: 'reader', role: 'r' },
)

race('the refusal stands if a later creation has succeeded', async (t, race) => {
  race.unfenced.add('r/2')
  race.create(1, 2)
  t.strictSame(await race.told(2), ['refused authOutdated', 'created 2'])
})

race('a watch that its client has canceled is not sent again', async (t, race) => {
  race.create(1)
  setImmediate(() => race.stream.send({ kind: 'cancel', watchId: 1 }))
  t.strictSame(await race.told(1), ['refused authOutdated'])
})

race(
  'the refusal stands if the member cannot learn of the change, and the stream goes on',
  async (t, race) => {
    race.barrier = () => {
      race.create(2)
      return false
    }
    race.create(1)
    t.strictSame(await race.told(2), ['refused authOutdated', 'created 2'])
  },
)

race('changes that never stop refuse the watch after the request timeout', async (t, race) => {
  let changes = 0
  race.barrier = () => {
    race.newest = after(race.newest, { kind: 'roleAdd', role: `role ${changes++}` })
    race.now += TIMEOUT_MS / 4
    return true
  }
  race.create(1)
  t.strictSame(await race.told(1), ['refused authOutdated'])
  t.equal(changes, 5)
})
