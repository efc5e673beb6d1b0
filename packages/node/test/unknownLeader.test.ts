import t from 'tap'
import { groupId, replicaId } from '@kvorum/model'
import { receivedBy } from '#src/consensus/consensus.js'
import { nodeOfReplica } from '#src/state/membership.js'
import type { Turn } from '#src/state/state.js'
import { MiniCluster } from './miniCluster.js'
import { leader } from './requests.js'

t.test(
  'a replica can answer a leader that its log does not name, however many it has heard before',
  async t => {
    const cluster = new MiniCluster()
    const first = leader(cluster)
    const { state } = cluster.nodes.find(node => node !== first)!
    const group = state.groups.get(groupId(1))!
    for (let id = 100; id <= 300; id++) {
      const message = {
        kind: 'heartbeat',
        from: replicaId(id),
        to: group.replica,
        term: 9,
        commit: 0,
        round: 0,
      } as const
      receivedBy({ state } as Turn, first.id, group.id, message)
    }
    t.equal(nodeOfReplica(group, replicaId(300)), first.id)
    t.ok(group.heard.size <= 64)
  },
)
