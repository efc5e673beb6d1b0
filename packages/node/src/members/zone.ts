import { zoneOf } from '@kvorum/placement'
import { proposeMeta } from '../calls/metaProposals.js'
import { leaderNode, mayUse } from '../state/membership.js'
import type { Group, Turn } from '../state/state.js'

/** The level that brought zones. */
const ZONES_FROM_LEVEL = 6

/** Tells the cluster where this node stands, until the meta group's state says so. Where nobody is in a zone, nothing is. */
export function sayZone(turn: Turn, group: Group): void {
  const { state } = turn
  const { self, zone = '' } = state.options
  const { meta } = group.machine
  if (meta === null || leaderNode(group) === null || !meta.nodes.some(({ id }) => id === self)) return
  if (zoneOf(meta, self) === zone || !mayUse(state, ZONES_FROM_LEVEL)) return
  proposeMeta(turn, { kind: 'setZone', node: self, zone })
}
