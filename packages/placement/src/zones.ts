import {
  ByteReader,
  ByteWriter,
  MalformedError,
  nodeId,
  ok,
  readMany,
  type NodeId,
  type Reply,
  type Result,
} from '@kvorum/model'
import type { MetaSection } from './metaSections.js'
import type { MetaState } from './metaState.js'

/**
 * Where members stand: a rack, a room, a city. What is in one zone is taken to fail together. Each member says its own; the
 * meta group remembers it, because it matters most while the member is away.
 */
export interface MemberZone {
  readonly node: NodeId
  /** As its operator writes it; never empty. */
  readonly zone: string
}

export interface ZoneCommand {
  readonly kind: 'setZone'
  readonly node: NodeId
  /** Empty: it is in none any more. */
  readonly zone: string
}

/** Empty: it is in none. */
export const zoneOf = ({ zones }: Pick<MetaState, 'zones'>, node: NodeId): string =>
  zones.find(other => other.node === node)?.zone ?? ''

/** What zones are compared by: their letter case does not matter. */
export const zoneKey = (zone: string): string => zone.toLowerCase()

/** How many of `others` fail together with a member in `zone`. One that is in none fails alone. */
export const crowdIn = (zone: string, others: readonly string[]): number =>
  zone === '' ? 0 : others.filter(other => other === zone).length

export function applyZoneCommand(state: MetaState, { node, zone }: ZoneCommand): Result<Reply> {
  // It may have been removed meanwhile.
  if (!state.nodes.some(({ id }) => id === node)) return ok({ kind: 'done' })
  const others = state.zones.filter(other => other.node !== node)
  state.zones = (zone === '' ? others : [...others, { node, zone }]).sort((a, b) =>
    a.node < b.node ? -1 : 1,
  )
  return ok({ kind: 'done' })
}

const FORMAT = 1

export const ZONES_SECTION: MetaSection = {
  tag: 11,
  level: 6,
  encode: ({ zones }) => {
    if (zones.length === 0) return null
    const out = new ByteWriter().u8(FORMAT).varint(zones.length)
    for (const { node, zone } of zones) out.u64(node).text(zone)
    return out.finish()
  },
  decode: (state, bytes) => {
    const input = new ByteReader(bytes)
    const format = input.u8()
    if (format !== FORMAT) throw new MalformedError(`format ${format} of zones is not known`)
    state.zones = readMany(input, () => ({ node: nodeId(input.u64()), zone: input.text() }))
    input.end()
  },
}
