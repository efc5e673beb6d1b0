import { KvorumError } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { accepted, rejected, type Parsed } from '../parsed.js'

/** How shards and members are written, and read. */
export const hex = (id: bigint): string => BigInt.asUintN(64, id).toString(16)

export function parseShard(given: string): Parsed<number> {
  const shard = /^[0-9]{1,15}$/.test(given) ? Number(given) : 0
  return shard > 0 ? accepted(shard) : rejected(`"${given}" is not a shard number`)
}

export const listShards = (connection: Connection): Promise<pb.ListShardsResponse> =>
  connection.call('kvorum.v1.Shard/List', {})

/** The member with this name, or this id in hexadecimal. Throws if there are several: names need not be unique. */
export function findMember<Member extends { readonly name: string }>(
  members: readonly Member[],
  idOf: (member: Member) => bigint,
  given: string,
): Member | undefined {
  const ids = (some: readonly Member[]): string => some.map(member => hex(idOf(member))).join(', ')
  const found = members.filter(member => member.name === given || hex(idOf(member)) === given.toLowerCase())
  if (found.length > 1)
    throw new Error(`"${given}" matches several members; use one of their ids: ${ids(found)}`)
  return found[0]
}

/** An empty name, as from a variable that is not set, would match a member that has not started. */
export const parseMember = (given: string): Parsed<string> =>
  given === '' ? rejected('the name or id of the member is empty') : accepted(given)

/** Throws unless exactly one member has this name or id. */
export function memberNamed({ nodes }: pb.ListShardsResponse, given: string): bigint {
  const known = findMember(nodes, ({ node_id }) => node_id, given)
  if (known === undefined)
    throw new Error(`there is no member "${given}"; kvorum node list shows all members`)
  return known.node_id
}

/** The server's refusals name members by id. Throws the same error, with these members as the user typed them. */
export function throwAsTyped(error: unknown, known: pb.ListShardsResponse, typed: readonly string[]): never {
  if (!(error instanceof KvorumError)) throw error
  const names = new Map(typed.map(given => [hex(memberNamed(known, given)), given]))
  const message = error.message.replace(/(?<=member )[0-9a-f]+(?= )/, id => names.get(id) ?? id)
  const { code, grpcStatus, retryable, outcome } = error
  throw new KvorumError(code, message, { grpcStatus, retryable, outcome, cause: error })
}

export interface Names {
  readonly nodes: readonly Pick<pb.ListShardsResponse['nodes'][number], 'node_id' | 'name'>[]
}

/** As the member that is asked knows them, so this needs no leader. */
export async function memberNames(connection: Connection): Promise<Names> {
  const { members } = await connection.call('etcdserverpb.Cluster/MemberList', { linearizable: false })
  return { nodes: members.map(({ ID, name }) => ({ node_id: ID, name })) }
}

/** Names are for people; a member that has not started has none. */
export const nameOf = ({ nodes }: Names, id: bigint): string => {
  const name = nodes.find(({ node_id }) => node_id === id)?.name ?? ''
  return name === '' ? hex(id) : name
}
