import { IdMap, refuse, sessionId, type KvError, type SessionTag } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import type { Carry, CarriedCall, StreamIn, Streaming, StreamOut } from '../handler.js'
import { Answers } from './answers.js'
import { Waiting } from './waiting.js'

/** Many calls over one stream: each goes the way of a call that came alone, and answers leave as they are ready. */
export const pipe: Streaming<'kvorum.v1.Pipe/Open'> = (edge, out, carry) =>
  new Pipe(out, carry, edge.limits.streamsPerConnectionMax)

type Name = CarriedCall['name']

const NAMES: ReadonlyMap<number, Name> = new Map<number, Name>([
  [pb.PipedMethod.RANGE, 'etcdserverpb.KV/Range'],
  [pb.PipedMethod.PUT, 'etcdserverpb.KV/Put'],
  [pb.PipedMethod.DELETE_RANGE, 'etcdserverpb.KV/DeleteRange'],
  [pb.PipedMethod.TXN, 'etcdserverpb.KV/Txn'],
  [pb.PipedMethod.LEASE_GRANT, 'etcdserverpb.Lease/LeaseGrant'],
  [pb.PipedMethod.LEASE_REVOKE, 'etcdserverpb.Lease/LeaseRevoke'],
])
const METHOD_MAX = Math.max(...NAMES.keys())

/** How exact deadlines are. */
const ROUND_MS = 100

class Pipe implements StreamIn<pb.PipeRequest> {
  readonly #out: StreamOut<{ closing?: boolean; calls_max?: number }>
  readonly #carry: Carry
  readonly #callsMax: number
  readonly #answers: Answers
  /** Calls that have no answer yet. Those whose answer waits for the client to read are under way, too. */
  readonly #waiting = new IdMap<Waiting>()
  #round: NodeJS.Timeout | null = null
  #halfClosed = false

  constructor(out: StreamOut<Partial<pb.PipeResponse>>, carry: Carry, callsMax: number) {
    this.#out = out
    this.#carry = carry
    this.#callsMax = callsMax
    this.#answers = new Answers(out, () => this.#endIfDone())
    out.send({ calls_max: callsMax, method_max: METHOD_MAX, reads_session_fields: true })
  }

  receive({ calls, canceled }: pb.PipeRequest): void {
    for (const number of canceled) this.#cancel(number)
    for (const call of calls) this.#begin(call)
  }

  #begin(call: pb.PipedCall): void {
    const { number } = call
    if (this.#waiting.get(number) !== undefined)
      return this.#out.end(malformed(`two calls in progress have the id ${number}`))
    const name = NAMES.get(call.method)
    if (name === undefined) return this.#refuse(number, unknownMethod(call.method))
    if (this.#waiting.size + this.#answers.waiting >= this.#callsMax) return this.#refuse(number, TOO_MANY)
    const deadline = call.timeout_ms === 0 ? Infinity : performance.now() + call.timeout_ms
    const waiting = new Waiting(this, deadline)
    this.#waiting.set(number, waiting)
    const request = {
      name,
      request: call.request as Buffer,
      fields: call.metadata,
      session: sessionOf(call),
      recipient: waiting,
    }
    waiting.giveUp = this.#carry(request, result => {
      this.#waiting.delete(number)
      if (!result.ok) this.#refuse(number, result.error)
      const sending = result.ok ? this.#answers.add(number, result.value) : null
      if (sending === null) waiting.end()
      else void sending.then(() => waiting.end())
    })
    if (deadline < Infinity) this.#round ??= setTimeout(() => this.#expire(), ROUND_MS)
  }

  #refuse(number: number, error: KvError): void {
    this.#answers.refuse(number, error)
  }

  #cancel(number: number): void {
    const waiting = this.#waiting.get(number)
    if (waiting === undefined) return this.#answers.drop(number)
    this.#waiting.delete(number)
    waiting.cancel()
    this.#endIfDone()
  }

  /** Ends what the client no longer waits for. */
  #expire(): void {
    this.#round = null
    const now = performance.now()
    for (const [number, { deadline }] of this.#waiting.entries()) {
      if (deadline > now) continue
      // The answer first: cancelling the last call ends a half-closed stream that has nothing to send.
      this.#refuse(number, OVERDUE)
      this.#cancel(number)
    }
    if (this.#waiting.size > 0) this.#round = setTimeout(() => this.#expire(), ROUND_MS)
  }

  halfClosed(): void {
    this.#halfClosed = true
    this.#endIfDone()
  }

  #endIfDone(): void {
    if (this.#halfClosed && this.#waiting.size + this.#answers.waiting === 0) this.#out.end()
  }

  stopping(): void {
    this.#out.send({ closing: true })
  }

  closed(): void {
    if (this.#round !== null) clearTimeout(this.#round)
    const waiting = this.#waiting.entries()
    this.#waiting.clear()
    for (const [, call] of waiting) call.cancel()
    this.#answers.close()
  }
}

function sessionOf({
  session,
  sequence,
  acknowledged_below: acknowledgedBelow,
}: pb.PipedCall): SessionTag | null {
  if (sequence === 0 && acknowledgedBelow === 0 && session === 0n) return null
  // The decoder turns all larger numbers into this one. Infinity has them refused, so that two writes are not taken for one.
  const exact = sequence < Number.MAX_SAFE_INTEGER ? sequence : Infinity
  return { session: sessionId(session), sequence: exact, acknowledgedBelow }
}

const malformed = (detail: string): KvError => refuse('malformed', { detail }).error
const unknownMethod = (method: number): KvError =>
  refuse('unimplemented', { detail: `this stream does not support the method ${method}` }).error
const TOO_MANY = refuse('tooManyRequests').error
const OVERDUE = refuse('deadlineExceeded', { outcome: 'unknown' }).error
