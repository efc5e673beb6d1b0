import { LIMITS, Queue, type StreamId } from '@kvorum/model'
import type { Input, Parcel } from '../state/types.js'
import { weightOf, weightOfOne } from './inputWeight.js'

/** Of a turn, the part that is let in of the held requests however much else waits: they are never starved. */
const HELD_SHARE_MIN = 1 / 4

/**
 * What waits for the next turns, in the order of its arrival. Only requests beyond what one turn takes are held back, and
 * everything else passes them: behind thousands of requests, an acknowledgement would come so late that the leader steps down.
 */
export class Inbox {
  readonly #next = new Line()
  readonly #held = new Line()
  /** At most one waits for each stream. One for every watch response would make writes queue behind thousands of them. */
  readonly #receipts = new Map<StreamId, Receipt>()

  get length(): number {
    return this.#next.length + this.#held.length
  }

  /** More than a turn can take. */
  get isLong(): boolean {
    return this.#next.weight + this.#held.weight > LIMITS.turnInputsMax
  }

  put(input: Input): void {
    if (input.kind === 'watchConsumed') return this.#addReceipt(input)
    if (this.#held.length === 0 && this.#next.weight + weightOf(input) <= LIMITS.turnInputsMax)
      return this.#next.push(input)
    if (changesPeer(input)) {
      this.#letIn(Infinity)
      this.#next.push(input)
    } else if (input.kind === 'parcels') this.#divide(input)
    else (input.kind === 'request' || input.kind === 'cancel' ? this.#held : this.#next).push(input)
  }

  /** The first of them, until they weigh `max`. What does not fit of a frame stays in front. */
  take(max: number): readonly Input[] {
    if (this.#held.length > 0) this.#letIn(Math.max(max - this.#next.weight, Math.ceil(max * HELD_SHARE_MIN)))
    const taken = this.#next.take(max)
    if (this.#receipts.size > 0)
      for (const input of taken) if (input.kind === 'watchConsumed') this.#receipts.delete(input.stream)
    return taken
  }

  #addReceipt({ kind, stream, bytes }: Receipt): void {
    const waiting = this.#receipts.get(stream)
    if (waiting !== undefined) waiting.bytes += bytes
    else {
      const receipt = { kind, stream, bytes }
      this.#receipts.set(stream, receipt)
      this.#next.push(receipt)
    }
  }

  #divide(frame: Frame): void {
    const requests = frame.parcels.filter(isRequest)
    if (requests.length > 0) this.#held.push({ ...frame, parcels: requests })
    if (requests.length < frame.parcels.length)
      this.#next.push({ ...frame, parcels: frame.parcels.filter(parcel => !isRequest(parcel)) })
  }

  #letIn(weight: number): void {
    for (const input of this.#held.take(weight)) this.#next.push(input)
  }
}

interface Receipt {
  readonly kind: 'watchConsumed'
  readonly stream: StreamId
  bytes: number
}

type Frame = Extract<Input, { kind: 'parcels' }>

/** Inputs in order. */
class Line {
  weight = 0
  readonly #inputs = new Queue<Input>()
  /** Parcels of the first input that have been taken. */
  #begun = 0

  get length(): number {
    return this.#inputs.length
  }

  push(input: Input): void {
    this.#inputs.push(input)
    this.weight += weightOf(input)
  }

  take(max: number): Input[] {
    const taken: Input[] = []
    for (let left = max; left > 0 && this.length > 0;) {
      const piece = this.#takePiece(left)
      const weight = weightOf(piece)
      taken.push(piece)
      left -= weight
      this.weight -= weight
    }
    return taken
  }

  #takePiece(max: number): Input {
    const first = this.#inputs.first!
    if (first.kind !== 'parcels') return this.#inputs.shift()!
    const { parcels } = first
    const from = this.#begun
    let to = from
    for (let left = max; left > 0 && to < parcels.length; to++) left -= weightOfOne(parcels[to]!)
    this.#begun = to < parcels.length ? to : 0
    if (this.#begun === 0) this.#inputs.shift()
    return to - from === parcels.length ? first : { ...first, parcels: parcels.slice(from, to) }
  }
}

const kindOf = (parcel: Parcel): Parcel['kind'] => (parcel.kind === 'relayed' ? parcel.message : parcel).kind

const isRequest = (parcel: Parcel): boolean => kindOf(parcel) === 'request'

const GREETINGS: ReadonlySet<Parcel['kind']> = new Set(['hello', 'welcome', 'refused'])

/** These pass no request: one that a member sent before its restart would be answered to its next start. */
const changesPeer = (input: Input): boolean =>
  input.kind === 'parcels'
    ? input.parcels.some(parcel => GREETINGS.has(kindOf(parcel)))
    : input.kind === 'peerUp' || input.kind === 'peerDown' || input.kind === 'peerRefused'
