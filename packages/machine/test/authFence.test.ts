import t from 'tap'
import {
  encodeShardCommand,
  leaseId,
  NO_HEADER,
  NO_LEASE,
  TRUSTED,
  utf8,
  type CommandHeader,
  type KeyRange,
  type ShardCommand,
} from '@kvorum/model'
import { applyCommand } from '@kvorum/machine'
import { applyNext, createShard, drive, execute, fetchAhead, flush, restart, type Shard } from './shard.js'

const put = (key: string, lease = 0): ShardCommand => ({
  kind: 'write',
  op: {
    kind: 'put',
    key: utf8(key),
    value: utf8('v'),
    lease: lease === 0 ? NO_LEASE : leaseId(BigInt(lease)),
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  },
})
const fence = (revision: number, enabled = true): ShardCommand => ({
  kind: 'authFence',
  fence: { revision, enabled },
})

function allowed(shard: Shard, command: ShardCommand, header: Partial<CommandHeader>): string {
  shard.log.push(encodeShardCommand(command, { ...NO_HEADER, ...header }))
  return applyNext(shard).error?.code ?? 'applied'
}

t.test('behind a fence nothing older is carried out', async t => {
  const shard = createShard()
  const by = (authRevision: number | null, command = put('a')): string =>
    allowed(shard, command, { authRevision })
  t.equal(by(null), 'applied', 'authentication was never on')
  execute(shard, fence(3))
  t.equal(by(null), 'authOutdated')
  t.equal(by(2), 'authOutdated')
  t.equal(by(3), 'applied')
  t.equal(by(4), 'applied', 'whoever knows more than this shard')
  t.equal(by(TRUSTED.fence), 'applied')
  for (const command of [
    { kind: 'compact', revision: 2 },
    { kind: 'leaseGrant', id: leaseId(1n), ttl: 9 },
    { kind: 'leaseRevoke', id: leaseId(1n) },
  ] as const)
    t.equal(by(2, command), 'authOutdated', command.kind)
  execute(shard, fence(2, false))
  t.equal(by(null), 'authOutdated', 'an older fence that comes late changes nothing')
  const { revision } = shard.machine
  flush(shard)
  restart(shard)
  t.strictSame(shard.machine.authFence, { revision: 3, enabled: true }, 'after a restart, too')
  t.equal(by(2), 'authOutdated')
  t.equal(shard.machine.revision, revision, 'what is refused makes no revision')
  execute(shard, fence(5, false))
  t.equal(by(null), 'applied', 'off again')
  t.equal(by(4), 'authOutdated')
})

t.test('the keys of a lease must be writable: to attach another one, and to end it', async t => {
  const shard = createShard()
  execute(shard, { kind: 'leaseGrant', id: leaseId(7n), ttl: 60 })
  execute(shard, put('mine/1', 7))
  const mine: KeyRange[] = [{ start: utf8('mine/'), end: utf8('mine0') }]
  const by = (command: ShardCommand, writable: KeyRange[] = mine): string =>
    allowed(shard, command, { writable })
  const inTxn = (command: ShardCommand): ShardCommand =>
    command.kind === 'write'
      ? { kind: 'write', op: { kind: 'txn', compares: [], success: [], failure: [command.op] } }
      : command
  t.equal(by(put('mine/2', 7)), 'applied')
  execute(shard, put('theirs', 7))
  t.equal(by(put('mine/3', 7)), 'permissionDenied')
  t.equal(by(inTxn(inTxn(put('mine/3', 7)))), 'permissionDenied', 'nested, in the branch not taken')
  t.equal(by(put('mine/3')), 'applied', 'without the lease')
  t.equal(by({ kind: 'leaseRevoke', id: leaseId(7n) }), 'permissionDenied')
  t.equal(by({ kind: 'leaseRevoke', id: leaseId(8n) }), 'leaseNotFound')
  t.ok(shard.machine.leases.has(leaseId(7n)))
  execute(shard, put('theirs'))
  t.equal(by({ kind: 'leaseRevoke', id: leaseId(7n) }), 'applied', 'the other key is no longer attached')
})

t.test('keys of a lease that are writable are not read one by one', async t => {
  const shard = createShard()
  execute(shard, { kind: 'leaseGrant', id: leaseId(7n), ttl: 60 })
  for (const prefix of ['b/', 'd/', 'f/'])
    for (let at = 0; at < 700; at++) execute(shard, put(`${prefix}${at}`, 7))
  flush(shard)
  const writable: KeyRange[] = [
    { start: utf8('b/'), end: utf8('b0') },
    { start: utf8('d/'), end: utf8('d0') },
    { start: utf8('f/'), end: null },
  ]
  const attach = (ranges: KeyRange[]): string => allowed(shard, put('b/new', 7), { writable: ranges })
  let fetches = 0
  shard.atFetch = () => void fetches++
  t.equal(attach(writable), 'applied')
  t.ok(fetches <= 10, `${fetches} fetches`)
  for (const key of ['a', 'b.', 'b0', 'c', 'd0', 'f.']) {
    execute(shard, put(key, 7))
    t.equal(attach(writable), 'permissionDenied', key)
    execute(shard, put(key))
  }
  t.equal(attach(writable.slice(0, 2)), 'permissionDenied')
  t.equal(attach([{ start: utf8('b'), end: utf8('f/99') }]), 'permissionDenied', 'only the last key')
  t.equal(attach(writable), 'applied')
})

t.test(
  'the keys of a lease are fetched with the batch, so checking them holds up no later entry',
  async t => {
    const shard = createShard()
    execute(shard, { kind: 'leaseGrant', id: leaseId(7n), ttl: 60 })
    execute(shard, put('mine/1', 7))
    flush(shard)
    const header = { ...NO_HEADER, writable: [{ start: utf8('mine/'), end: utf8('mine0') }] }
    const data = encodeShardCommand(put('mine/1', 7), header)
    const ahead = fetchAhead(shard, data)
    const apply = (): string => {
      const at = { index: shard.log.push(data), term: 1, data }
      const { result } = drive(shard, applyCommand(shard.machine, shard.overlay, at, ahead))
      return result.ok ? 'applied' : result.error.code
    }
    let fetches = 0
    shard.atFetch = () => void fetches++
    t.equal(apply(), 'applied')
    t.equal(fetches, 0)
    execute(shard, put('theirs', 7))
    t.equal(apply(), 'permissionDenied', 'a key that was attached after the fetch counts')
    flush(shard)
    t.equal(apply(), 'permissionDenied', 'also when it has left the layers')
  },
)
