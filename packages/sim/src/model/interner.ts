/** A value together with its number. */
export interface Interned {
  readonly value: object
  readonly id: number
}

type Fields = Readonly<Record<string, unknown>>

const LIST = 0
const RECORD = 1

/**
 * Gives equal plain values equal numbers, exactly: no hash can make two values one. A list or a record is stored as the
 * numbers of its parts. A step of the model changes few branches of a state, so only the branches that a value does not
 * share with a similar one are visited.
 */
export class Interner {
  /** Strings, numbers and the like have negative numbers. */
  readonly #atoms = new Map<unknown, number>()
  /** Rows of a length followed by that many numbers. The number of a list or a record is the offset of its row. */
  #rows = new Int32Array(1 << 16)
  #end = 1
  /** A hash table of offsets; 0 is a free slot. */
  #slots = new Int32Array(1 << 12)
  #count = 0

  id(value: object, similar?: Interned): number {
    return this.#id(value, similar?.value, similar?.id ?? 0)
  }

  /** `otherId` is the number of `other`, or 0 if there is nothing to compare with. */
  #id(value: unknown, other: unknown, otherId: number): number {
    if (value === other && otherId !== 0) return otherId
    if (typeof value !== 'object' || value === null) return this.#atom(value)
    const otherKind = otherId > 0 ? this.#rows[otherId + 1] : undefined
    if (Array.isArray(value) || value instanceof Uint8Array)
      return this.#list(value, otherKind === LIST ? (other as ArrayLike<unknown>) : [], otherId)
    return this.#record(value as Fields, otherKind === RECORD ? (other as Fields) : {}, otherId)
  }

  #atom(value: unknown): number {
    let id = this.#atoms.get(value)
    if (id === undefined) this.#atoms.set(value, (id = -1 - this.#atoms.size))
    return id
  }

  #list(items: ArrayLike<unknown>, others: ArrayLike<unknown>, otherId: number): number {
    const row = [LIST]
    for (let i = 0; i < items.length; i++)
      row.push(this.#id(items[i], others[i], i < others.length ? this.#rows[otherId + 2 + i]! : 0))
    return this.#store(row)
  }

  #record(fields: Fields, other: Fields, otherId: number): number {
    const names = Object.keys(fields)
    const otherNames = Object.keys(other)
    const isAlike =
      names.length > 0 &&
      names.length === otherNames.length &&
      names.every((name, i) => name === otherNames[i])
    const row = [RECORD, isAlike ? this.#rows[otherId + 2]! : this.#list(names, [], 0)]
    const values = Object.values(fields)
    const others = Object.values(other)
    for (let i = 0; i < values.length; i++)
      row.push(this.#id(values[i], others[i], isAlike ? this.#rows[otherId + 3 + i]! : 0))
    return this.#store(row)
  }

  #store(row: readonly number[]): number {
    const slot = this.#slotOf(row)
    if (this.#slots[slot] !== 0) return this.#slots[slot]!
    const id = this.#end
    this.#end += 1 + row.length
    if (this.#end > this.#rows.length) {
      const rows = new Int32Array(2 * this.#end)
      rows.set(this.#rows)
      this.#rows = rows
    }
    this.#rows[id] = row.length
    this.#rows.set(row, id + 1)
    this.#slots[slot] = id
    if (2 * ++this.#count > this.#slots.length) this.#growSlots()
    return id
  }

  /** The slot that has this row, or the free one where it belongs. */
  #slotOf(row: ArrayLike<number>): number {
    let hash = 0
    for (let i = 0; i < row.length; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ row[i]!, 0x9e3779b1)
    const mask = this.#slots.length - 1
    let slot = (hash ^ (hash >>> 15)) & mask
    while (this.#slots[slot] !== 0 && !this.#isAt(this.#slots[slot]!, row)) slot = (slot + 1) & mask
    return slot
  }

  #isAt(id: number, row: ArrayLike<number>): boolean {
    if (this.#rows[id] !== row.length) return false
    for (let i = 0; i < row.length; i++) if (this.#rows[id + 1 + i] !== row[i]) return false
    return true
  }

  #growSlots(): void {
    this.#slots = new Int32Array(4 * this.#slots.length)
    for (let id = 1; id < this.#end; id += 1 + this.#rows[id]!)
      this.#slots[this.#slotOf(this.#rows.subarray(id + 1, id + 1 + this.#rows[id]!))] = id
  }
}
