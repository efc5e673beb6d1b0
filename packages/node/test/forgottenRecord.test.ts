import t from 'tap'
import { decodeReply, groupId, NO_LEASE, utf8, type PutOp } from '@kvorum/model'
import { ALL, get, reply } from './requests.js'
import { threeShards, write } from './threeShards.js'

const putOf = (key: string): PutOp => ({
  kind: 'put',
  key: utf8(key),
  value: utf8('1'),
  lease: NO_LEASE,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
})

t.test(
  'A transaction is not repeated when its coordinator missed the commit, and the record is gone',
  async t => {
    const cluster = threeShards()
    const primary = cluster.leaderOf(1)!
    const coordinator = cluster.nodes.find(node => node !== primary)!
    const records = (): number =>
      primary.state.groups.get(groupId(1))!.machine.revisions.transactions.records.length
    cluster.isLost = parcel => {
      const answer =
        parcel.kind === 'reply' && parcel.result.ok ? decodeReply(parcel.result.value.body) : null
      return (
        answer?.kind === 'ended' &&
        parcel.kind === 'reply' &&
        coordinator.state.calls.forwarded.get(parcel.id)?.call.group === 1
      )
    }
    const id = coordinator.request(
      write({ kind: 'txn', compares: [], success: [putOf('a'), putOf('x')], failure: [] }),
    )
    cluster.until(() => records() === 1)
    cluster.until(() => records() === 0)
    cluster.isLost = () => false
    cluster.until(() => coordinator.results.has(id))
    t.match(coordinator.results.get(id), { error: { outcome: 'unknown' } })
    t.match(reply(cluster.ask(primary, get(ALL))), { op: { kvs: [{ version: 1 }, { version: 1 }] } })
  },
)
