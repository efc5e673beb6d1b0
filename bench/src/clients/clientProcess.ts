import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { LibraryName } from './library.js'
import type { Load, Outcome } from './program.js'

const PROGRAM = fileURLToPath(new URL('./program.js', import.meta.url))

/** One library in a process of its own, so that what one has V8 compile does not slow another down. */
export class ClientProcess {
  readonly #child: ChildProcess
  readonly #ended: Promise<never>

  private constructor(child: ChildProcess) {
    this.#child = child
    this.#ended = once(child, 'exit').then(() => {
      throw new Error('a client has ended')
    })
    this.#ended.catch(() => undefined)
  }

  static async start(name: LibraryName, endpoints: readonly string[]): Promise<ClientProcess> {
    const started = new ClientProcess(fork(PROGRAM, [name, ...endpoints]))
    await started.#said()
    return started
  }

  async carryOut(load: Load): Promise<Outcome> {
    this.#child.send(load)
    return (await this.#said()) as Outcome
  }

  async #said(): Promise<unknown> {
    const [message] = (await Promise.race([once(this.#child, 'message'), this.#ended])) as [unknown]
    return message
  }

  close(): void {
    this.#child.disconnect()
  }
}
