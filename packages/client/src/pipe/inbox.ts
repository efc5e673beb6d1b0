// Not the global one, which a program's tests may replace with a fake timer.
import { setImmediate } from 'node:timers'
import { Queue } from '@kvorum/model'
import type { pb } from '@kvorum/protocol'

/** In one round of the event loop. */
const ANSWERS_MAX = 128

/**
 * The answers that have come on one stream. Programs react to answers with new calls, which leave at the end of the round. If they got
 * all answers in one round, the server would be idle meanwhile, and then they would be idle while it works on all those calls.
 */
export class Inbox {
  readonly #deliver: (answer: pb.PipedAnswer) => void
  readonly #answers = new Queue<pb.PipedAnswer>()
  #scheduled = false

  constructor(deliver: (answer: pb.PipedAnswer) => void) {
    this.#deliver = deliver
  }

  add(answers: readonly pb.PipedAnswer[]): void {
    for (const answer of answers) this.#answers.push(answer)
    if (!this.#scheduled) this.#deliverSome()
  }

  /** The stream has ended. */
  deliverAll(): void {
    while (this.#answers.length > 0) this.#deliver(this.#answers.shift()!)
  }

  readonly #deliverSome = (): void => {
    for (let left = ANSWERS_MAX; left > 0 && this.#answers.length > 0; left--)
      this.#deliver(this.#answers.shift()!)
    this.#scheduled = this.#answers.length > 0
    if (this.#scheduled) setImmediate(this.#deliverSome)
  }
}
