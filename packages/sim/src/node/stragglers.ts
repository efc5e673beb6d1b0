import { decodeShardCommand, type NodeId } from '@kvorum/model'
import { SPLIT_BASE } from '@kvorum/machine'
import type { Parcel } from '@kvorum/node'
import type { Random } from '../determinism/random.js'
import { MILLISECOND, SECOND, type Micros, type Schedule } from '../determinism/schedule.js'
import type { StragglerFaults, StragglerKind } from '../plan/swarm.js'

/** For a while, the messages on a topic either pass or wait. */
interface Spell {
  readonly until: Micros
  readonly held: { readonly from: NodeId; readonly parcel: Parcel }[] | null
}

type Deliver = (from: NodeId, parcel: Parcel) => void

/**
 * Delays one kind of message to a process while all others arrive. That stretches the moment between two steps of a transaction,
 * merge or move, so that a whole other operation fits in between. A slow link would delay that one too.
 */
export class Stragglers {
  readonly #schedule: Schedule
  readonly #random: Random
  readonly #faults: StragglerFaults
  readonly #deliver: Deliver
  readonly #spells = new Map<string, Spell>()

  constructor(schedule: Schedule, random: Random, faults: StragglerFaults, deliver: Deliver) {
    this.#faults = faults
    this.#schedule = schedule
    this.#random = random
    this.#deliver = deliver
  }

  /** Returns those that arrive now. */
  sift(from: NodeId, parcels: readonly Parcel[]): Parcel[] {
    // Nothing from an earlier start of a member arrives after its greeting.
    if (parcels.some(isGreeting)) for (const spell of this.#spells.values()) this.#release(spell)
    return parcels.filter(parcel => {
      const topic = topicOf(parcel)
      const isAffected = topic !== null && this.#faults.kinds.includes(topic.kind)
      const held = isAffected ? this.#spellOf(topic).held : null
      held?.push({ from, parcel })
      return held === null
    })
  }

  #spellOf({ name: topic, isOfNewShard = false }: Topic): Spell {
    const { now } = this.#schedule
    const last = this.#spells.get(topic)
    if (last !== undefined && now < last.until) return last
    const isBusy = last !== undefined && now < last.until + SECOND / 2
    const { busyChance, rareChance, newShardChance, lastsMax } = this.#faults
    const usual = isBusy ? busyChance : rareChance
    const holds = this.#random.chance(isOfNewShard ? (newShardChance ?? usual) : usual)
    const spell = { until: now + this.#random.int(20 * MILLISECOND, lastsMax), held: holds ? [] : null }
    this.#spells.set(topic, spell)
    if (holds) this.#schedule.at(spell.until, 'stragglers', () => this.#release(spell))
    return spell
  }

  #release({ held }: Spell): void {
    for (const { from, parcel } of held?.splice(0) ?? []) this.#deliver(from, parcel)
  }
}

const isGreeting = (parcel: Parcel): boolean =>
  (parcel.kind === 'relayed' ? parcel.message : parcel).kind === 'hello'

interface Topic {
  readonly kind: StragglerKind
  readonly name: string
  /** A snapshot of the right half of a split, which has not committed anything yet. */
  readonly isOfNewShard?: boolean
}

/** Null: it is never delayed. */
function topicOf(parcel: Parcel): Topic | null {
  if (parcel.kind === 'snapshotChunk') return { kind: 'chunks', name: `chunk ${parcel.done}` }
  if (parcel.kind === 'reply') return { kind: 'replies', name: 'reply' }
  if (parcel.kind === 'raft') {
    const { message } = parcel
    const name = `${message.kind} ${parcel.group}`
    if (message.kind === 'append') return { kind: 'appends', name }
    if (message.kind !== 'snapshot') return null
    return { kind: 'snapshots', name, isOfNewShard: message.index === SPLIT_BASE.index }
  }
  if (parcel.kind !== 'request') return null
  const { request, group } = parcel
  const hasCommand = request.kind === 'write' || request.kind === 'transaction'
  return {
    kind: 'requests',
    name: `${hasCommand ? decodeShardCommand(request.command).kind : request.kind} ${group}`,
  }
}
