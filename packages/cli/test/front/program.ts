import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { holds } from '../process/until.js'

/** A file of the folder deploy, as it is. */
export const deployed = (path: string): string =>
  fileURLToPath(new URL(`../../../../../deploy/${path}`, import.meta.url))

/** What `startMembers` runs. */
const NETWORK_TOOLS = ['ip', 'unshare', 'nsenter']

/** Throws if a program is not installed. Call it before anything is started, so that nothing is left running. */
export function requirePrograms(...names: readonly string[]): void {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  const missing = [...names, ...NETWORK_TOOLS].filter(
    name => !folders.some(folder => existsSync(join(folder, name))),
  )
  if (missing.length > 0)
    throw new Error(`not found on the PATH: ${missing.join(', ')}; docs/testing.md lists what to install`)
}

/** One that runs until the end of the test, with what it has logged. */
export class Program {
  log = ''
  readonly #name: string
  readonly #child: ChildProcess
  readonly #ended: Promise<unknown>

  private constructor(name: string, child: ChildProcess) {
    this.#name = name
    this.#child = child
    this.#ended = once(child, 'exit')
    for (const output of [child.stdout!, child.stderr!])
      output.on('data', (piece: Buffer) => (this.log += piece.toString()))
  }

  /** `within`: a command that starts it elsewhere. */
  static start(t: Test, argv: readonly string[], within: readonly string[] = []): Program {
    const [first, ...more] = [...within, ...argv]
    const program = new Program(argv[0]!, spawn(first!, more, { stdio: ['ignore', 'pipe', 'pipe'] }))
    t.teardown(async () => {
      await program.stop()
      if (!t.passing())
        process.stderr.write(`--- ${program.#name} said at last\n${program.log.slice(-8_000)}\n`)
    })
    return program
  }

  /** In good order. */
  async stop(): Promise<void> {
    this.#child.kill('SIGTERM')
    await this.#ended
  }

  /** Waits for it to log something behind the byte `from`. */
  logged(pattern: RegExp, from: number): Promise<true> {
    return holds(`${this.#name} to log ${pattern}`, () => pattern.test(this.log.slice(from)))
  }
}
