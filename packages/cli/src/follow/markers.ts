import { randomInt } from 'node:crypto'
import { leaseId, type LeaseId } from '@kvorum/model'
import type { Connection } from '../connection.js'
import { headerOf, leasesOf } from './cluster.js'
import { SwitchedOver, unless } from './failures.js'

/**
 * The processes of a move coordinate through leases in the destination, because a key would use up a revision. The upper 40
 * bits of the id of such a marker say what it means.
 */
const KINDS = { follow: 0x6b_76_6d_76_01n, switch: 0x6b_76_6d_76_02n, done: 0x6b_76_6d_76_03n } as const
const LOW_BITS = 24

type Kind = keyof typeof KINDS
export type Role = Exclude<Kind, 'done'>

/** How long a process that was killed keeps the next one waiting. */
const CLAIM_SECONDS = 5
const DONE_SECONDS = 24 * 3600

const markerOf = (kind: Kind, low: bigint): LeaseId =>
  leaseId((KINDS[kind] << BigInt(LOW_BITS)) | BigInt.asUintN(LOW_BITS, low))
const is = (kind: Kind, id: LeaseId): boolean => id >> BigInt(LOW_BITS) === KINDS[kind]

export const isClaim = (id: LeaseId): boolean => is('follow', id) || is('switch', id)
export const isMarker = (id: LeaseId): boolean => isClaim(id) || is('done', id)

/** It depends on the cluster, so that it means nothing in a snapshot that is restored for the way back. */
export const doneMarker = ({ cluster_id: id }: { readonly cluster_id: bigint }): LeaseId =>
  markerOf('done', id)

export const grant = (cluster: Connection, ID: LeaseId, TTL: number): Promise<unknown> =>
  unless(cluster.call('etcdserverpb.Lease/LeaseGrant', { ID, TTL }), 'ERR_KV_LEASE_EXISTS')

export const revoke = (cluster: Connection, ID: LeaseId): Promise<unknown> =>
  unless(cluster.call('etcdserverpb.Lease/LeaseRevoke', { ID }), 'ERR_KV_LEASE_NOT_FOUND')

export const markDone = async (destination: Connection): Promise<unknown> =>
  grant(destination, doneMarker(await headerOf(destination)), DONE_SECONDS)

/** The current leases of the destination. Throws SwitchedOver if it has taken over. */
export async function leasesBeforeSwitch(destination: Connection): Promise<LeaseId[]> {
  const done = doneMarker(await headerOf(destination))
  const leases = await leasesOf(destination)
  if (leases.includes(done)) throw new SwitchedOver('the switch-over to this destination is already complete')
  return leases
}

/** The right to write to the destination. One process has it at a time, and a follower gives it up for a switch-over. */
export class Claim {
  readonly id: LeaseId
  readonly #role: Role

  constructor(role: Role) {
    this.#role = role
    this.id = markerOf(role, BigInt(randomInt(2 ** LOW_BITS)))
  }

  /** False: another process has it. Each one grants its marker before it looks for others, so two cannot both succeed. */
  async take(destination: Connection): Promise<boolean> {
    if (!this.#givesWay(await leasesBeforeSwitch(destination)))
      await grant(destination, this.id, CLAIM_SECONDS)
    const leases = await leasesBeforeSwitch(destination)
    if (!leases.includes(this.id)) return false
    if (this.#givesWay(leases)) await this.release(destination)
    return this.#rivals(leases).length === 0
  }

  /** Whether a process that took it may continue. */
  holds(leases: readonly LeaseId[]): boolean {
    return leases.includes(this.id) && !this.#rivals(leases).some(id => is('switch', id))
  }

  async release(destination: Connection): Promise<void> {
    await revoke(destination, this.id)
  }

  #rivals(leases: readonly LeaseId[]): LeaseId[] {
    return leases.filter(id => id !== this.id && isClaim(id))
  }

  #givesWay(leases: readonly LeaseId[]): boolean {
    return this.#rivals(leases).some(id => this.#role === 'follow' || is('switch', id))
  }
}
