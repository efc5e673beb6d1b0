import { copyBytes, isSameRange, LIMITS, toKeyString } from '@kvorum/model'
import type { Index, KeyRange, PlainPut, WatchEvent } from '@kvorum/model'
import type { Machine } from '../state/machine.js'
import { Line, PLACE_BYTES, type LineOrder } from './line.js'

/** What a view needs to find its lines. */
export interface LineAccess {
  readonly lines: Lines
  readonly machine: Machine
  /** The last entry that the view shows. */
  readonly applied: Index
}

export interface LineName {
  readonly range: KeyRange
  readonly target: LineOrder
}

export interface LineSize {
  readonly count: number
  readonly keyBytes: number
}

export const fitsLine = ({ count, keyBytes }: LineSize): boolean =>
  count * PLACE_BYTES + keyBytes <= LIMITS.lineBytesMax

interface Held {
  readonly line: Line
  readonly range: KeyRange
  readonly owner: object
  /** Changes with a split or a merge. */
  readonly shardRange: KeyRange
  readAt: number
}

/** Every write looks at every line, so a line that nobody reads for this many writes is dropped. */
const IDLE_WRITES = 2 ** 20
/** So that ranges which are read only once do not push out the others. */
const UNLOADED_MAX = LIMITS.linesMax / 2
const BOUND_BYTES_MAX = 4_096

/** The lines that a node has indexed (docs/decisions/0035). Any of them may be dropped at any time. */
export class Lines {
  readonly #keysMin: number
  /** The one that was read last comes last. */
  #held: Held[] = []
  /** Stand for machines without keeping them alive. After a snapshot a replica has a new one, which finds no old lines. */
  readonly #owners = new WeakMap<Machine, object>()
  #writes = 0

  constructor(keysMin: number) {
    this.#keysMin = keysMin
  }

  get bytes(): number {
    return this.#held.reduce((sum, { line }) => sum + line.bytes, 0)
  }

  find(machine: Machine, { range, target }: LineName): Line | undefined {
    const owner = this.#owners.get(machine)
    const at = this.#held.findLastIndex(
      held => held.owner === owner && held.line.order === target && isSameRange(held.range, range),
    )
    if (at < 0) return undefined
    const held = this.#held.splice(at, 1)[0]!
    held.readAt = this.#writes
    this.#held.push(held)
    return held.line
  }

  /** A read had to walk all these keys. */
  walked(machine: Machine, name: LineName, size: LineSize): void {
    const boundBytes = name.range.start.length + (name.range.end?.length ?? 0)
    if (size.count < this.#keysMin || boundBytes > BOUND_BYTES_MAX || !fitsLine(size)) return
    const line = this.find(machine, name) ?? this.#add(machine, name)
    line.walked(size.count)
    this.trim()
  }

  /** Such a put has to report its event to `follow`. */
  covers(machine: Machine, { data, keyStart, keyEnd }: PlainPut): boolean {
    if (this.#held.length === 0) return false
    this.#countWrite()
    const owner = this.#owners.get(machine)
    const key = toKeyString(data.subarray(keyStart, keyEnd))
    return this.#held.some(held => held.owner === owner && held.line.covers(key))
  }

  /** The machine has applied an entry. `events` null: they were too many to hold. */
  follow(machine: Machine, events: readonly WatchEvent[] | null): void {
    if (this.#held.length === 0) return
    this.#countWrite()
    const owner = this.#owners.get(machine)
    const own = this.#held.filter(held => held.owner === owner)
    if (own.length === 0) return
    for (const { line, shardRange } of own) if (events === null || shardRange !== machine.range) line.giveUp()
    for (const event of events ?? []) {
      const key = toKeyString(event.kv.key)
      for (const { line } of own) if (line.covers(key)) line.follow(machine.applied, key, event)
    }
    this.trim()
  }

  trim(): void {
    this.#held = this.#held.filter(({ line }) => !line.isUseless && line.bytes <= 2 * LIMITS.lineBytesMax)
    while (this.#held.length > LIMITS.linesMax || this.bytes > LIMITS.linesBytesMax) this.#held.shift()
  }

  #add(machine: Machine, { range: { start, end }, target }: LineName): Line {
    const range = { start: copyBytes(start), end: end === null ? null : copyBytes(end) }
    const line = new Line(range, target, machine)
    const unloaded = this.#held.filter(held => !held.line.isLoaded)
    if (unloaded.length >= UNLOADED_MAX) unloaded[0]!.line.giveUp()
    const owner = this.#owners.get(machine) ?? {}
    this.#owners.set(machine, owner)
    this.#held.push({ line, range, owner, shardRange: machine.range, readAt: this.#writes })
    return line
  }

  #countWrite(): void {
    if (++this.#writes - this.#held[0]!.readAt > IDLE_WRITES) this.#held.shift()
  }
}
