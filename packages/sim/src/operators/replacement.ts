import { encodeMetaCommand, type MemberCommand } from '@kvorum/placement'
import type { Cluster } from '../cluster/cluster.js'
import { demand } from '../demands/phases.js'
import { MILLISECOND, SECOND } from '../determinism/schedule.js'
import { urlOf } from '../node/addresses.js'
import type { SimNode } from '../node/simNode.js'
import { Client } from '../workloads/client.js'

/** Replaces a member whose log is damaged beyond repair, as the message in its log tells the operator to. */
export function replaceDamaged(cluster: Cluster): void {
  const node = cluster.nodes.find(({ damaged }) => damaged)
  if (node === undefined || !cluster.plan.swarm.cluster.replacesDamaged) return
  const hasStarted = (): boolean => node.status === 'up' || node.status === 'failed'
  demand(cluster, 'a damaged member starts or refuses to', 20 * SECOND, hasStarted)
  if (!isBeyondRepair(node)) return
  cluster.coverage.mark('damaged member replaced')
  const { members } = cluster.observer
  const others = cluster.nodes.filter(other => other !== node)
  const client = new Client(cluster, cluster.random.stream('replacement'), others)
  insist(client, { kind: 'removeMember', node: node.id, strict: false }, () => members.isRemoved(node.id))
  node.scrap()
  const { id, station } = cluster.newcomer()!
  const seat = { node: id, peerUrls: [urlOf(station)], learner: false, strict: false }
  insist(client, { kind: 'addMember', ...seat }, () => members.wasMember(id))
}

const isBeyondRepair = ({ state, corruptGroups }: SimNode): boolean =>
  state === null || state.dormant.inDoubt || corruptGroups.length > 0

function insist(client: Client, command: MemberCommand, isDone: () => boolean): void {
  const { cluster } = client
  const ask = (): void => {
    if (isDone()) return
    client.ask({ kind: 'meta', command: encodeMetaCommand(command) }, () => {
      cluster.schedule.after(200 * MILLISECOND, 'replacement', ask)
    })
  }
  ask()
  demand(cluster, `a damaged member is replaced (${command.kind})`, 40 * SECOND, isDone)
}
