import type { Recipient } from '../handler.js'

const nothing = (): void => undefined

/** A call of a pipelined stream, until its answer has been handed on. */
export class Waiting implements Recipient {
  readonly connection: object
  /** By the process' clock. */
  readonly deadline: number
  giveUp: () => void = nothing
  #isOver = false
  #told: (() => void)[] | null = null

  constructor(connection: object, deadline: number) {
    this.connection = connection
    this.deadline = deadline
  }

  whenOver(told: () => void): void {
    if (this.#isOver) told()
    else (this.#told ??= []).push(told)
  }

  cancel(): void {
    this.giveUp()
    this.end()
  }

  end(): void {
    this.#isOver = true
    if (this.#told !== null) for (const told of this.#told.splice(0)) told()
  }
}
