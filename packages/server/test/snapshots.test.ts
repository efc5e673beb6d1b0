import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { HeldStateLost, type HeldState } from '@kvorum/model'
import { SILENT } from '@kvorum/server'
import { Snapshots } from '#src/snapshot/snapshots.js'
import { FakeNode } from './fakeNode.js'

const NEVER = new AbortController().signal

class HoldingNode extends FakeNode {
  answer: () => Promise<HeldState | null> = () => Promise.resolve(null)
  override holdState(): Promise<null> {
    return this.answer() as Promise<null>
  }
}

t.test('only so many are made at a time, and a place is free again when one has failed', async t => {
  const node = new HoldingNode()
  let release = (): void => undefined
  const gate = new Promise<null>(resolve => (release = () => resolve(null)))
  node.answer = () => gate
  const snapshots = new Snapshots(node, t.testdir(), SILENT)
  const first = [snapshots.make(NEVER), snapshots.make(NEVER)]
  t.match(await snapshots.make(NEVER), { ok: false, error: { code: 'tooManyRequests' } })
  release()
  for (const made of first) t.match(await made, { ok: false, error: { code: 'timeout' } })
  t.match(await snapshots.make(NEVER), { ok: false, error: { code: 'timeout' } })
  node.answer = () => Promise.reject(new Error('as it should not'))
  for (let i = 0; i < 3; i++) {
    t.match(await snapshots.make(NEVER), { ok: false, error: { code: 'internal' } })
  }
})

t.test('a client that goes away ends the work, and the view is closed', async t => {
  const directory = t.testdir()
  const node = new HoldingNode()
  const gone = new AbortController()
  let closed = 0
  node.answer = () =>
    Promise.resolve({
      revision: null,
      fetch: () => {
        gone.abort()
        return Promise.reject(new Error('too late'))
      },
      close: () => void closed++,
    })
  const snapshots = new Snapshots(node, directory, SILENT)
  t.match(await snapshots.make(gone.signal), { ok: false, error: { code: 'canceled' } })
  t.equal(closed, 1)
  t.same(readdirSync(join(directory, 'snapshots')), [])
})

t.test('a shard that changes during every attempt is named', async t => {
  const node = new HoldingNode()
  let attempts = 0
  const fetch = (): Promise<never> => Promise.reject(new HeldStateLost(`shard ${++attempts} was compacted`))
  node.answer = () => Promise.resolve({ revision: null, fetch, close: () => undefined })
  const made = await new Snapshots(node, t.testdir(), SILENT).make(NEVER)
  t.match(made, { ok: false, error: { code: 'shardUnread', detail: 'shard 3 was compacted' } })
})

t.test('a member is called damaged only if it is, not because it has no leader', async t => {
  const node = new HoldingNode()
  node.leader = 0n
  const snapshots = new Snapshots(node, t.testdir(), SILENT)
  t.match(await snapshots.make(NEVER), { error: { code: 'shardUnread', detail: 'no leader is known' } })
  const status = node.status()
  node.status = () => ({ ...status, groups: status.groups.map(group => ({ ...group, quarantined: true })) })
  t.match(await snapshots.make(NEVER), { error: { code: 'quarantined' } })
})

t.test('without room on the disk nothing is begun', async t => {
  const node = new HoldingNode()
  node.answer = () => Promise.reject(new Error('not asked'))
  const snapshots = new Snapshots(node, t.testdir(), SILENT, () => Promise.resolve(1000))
  t.match(await snapshots.make(NEVER), { ok: false, error: { detail: /not enough disk space/ } })
})

t.test('what a process that was killed has left is removed', async t => {
  const directory = t.testdir()
  const left = join(directory, 'snapshots', '7')
  mkdirSync(left, { recursive: true })
  t.doesNotThrow(() => new Snapshots(new FakeNode(), directory, SILENT))
  t.notOk(existsSync(left))
})

t.test("an operator's files in the same folder stay", async t => {
  const kept = { 'monday.db': 'mine', 1: { 'backup.db': 'mine' }, 2: 'mine', 20261229: { database: 'mine' } }
  const directory = t.testdir({ snapshots: { ...kept, '.building-3': { order: {} }, 7: { order: {} } } })
  const node = new HoldingNode()
  const fetch = (): Promise<never> => Promise.reject(new Error('unreadable'))
  node.answer = () => Promise.resolve({ revision: null, fetch, close: () => undefined })
  await new Snapshots(node, directory, SILENT).make(NEVER)
  t.strictSame(readdirSync(join(directory, 'snapshots')).sort(), Object.keys(kept).sort())
})
