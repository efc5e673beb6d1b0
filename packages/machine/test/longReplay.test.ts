import t from 'tap'
import { ALL_KEYS, prefixRange, rangeOp, utf8, encodeShardCommand, NO_LEASE, type Op } from '@kvorum/model'
import { workCommand } from '@kvorum/machine'
import { applyNext, createShard, drive, execute, flush, restart } from './shard.js'

const put = (key: string, bytes: number): Op => ({
  kind: 'put',
  key: utf8(key),
  value: Buffer.alloc(bytes),
  lease: NO_LEASE,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
})

t.test('a long command whose response fitted is not refused when it is repeated', async t => {
  const shard = createShard(1_000)
  for (const op of [put('a', shard.machine.longCommand.bytes), put('b', 1)])
    execute(shard, { kind: 'write', op })
  const last = rangeOp(ALL_KEYS, { order: 'descend', limit: 1 })
  const success: Op[] = [last, { kind: 'delete', range: prefixRange(utf8('a')), prevKv: false }]
  const data = encodeShardCommand({ kind: 'write', op: { kind: 'txn', compares: [], success, failure: [] } })
  drive(
    shard,
    workCommand(shard.machine, shard.overlay, { index: shard.log.push(data), term: 1, data }, null),
  )
  flush(shard)
  restart(shard)
  t.not(shard.machine.applying, 0)
  t.equal(applyNext(shard).error, null)
})
