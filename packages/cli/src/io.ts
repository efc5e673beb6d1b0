import type { Connection, ConnectOptions } from './connection.js'
import type { Prompt } from './shell/prompt.js'

export type Environment = Readonly<Record<string, string | undefined>>

export interface ProgramFailure {
  /** The end of a sentence. */
  readonly reason: string
  /** Of the program; 1 where it has none. */
  readonly status: number
}

export interface ServiceAddress {
  readonly host: string
  readonly port: number
}

/** A terminal that shows what this process says. */
export interface Screen {
  /** Right now; it may be another one after `onResize`. */
  size(): { readonly columns: number; readonly rows: number }
  readonly hasColours: boolean
  write(text: string): void
  /** The answer ends it. */
  onResize(listener: () => void): () => void
}

/** Everything a command touches besides its arguments. Tests hand in fakes. */
export interface Io {
  readonly env: Environment
  /** To standard output, as it is. */
  write(output: string | Uint8Array): void
  /** Resolves when standard output has room for more. Absent where it always has. */
  drained?(): Promise<void>
  /** From now on, a closed standard output is a failure, reported with this line. Absent where it cannot close. */
  failOnClosedOutput?(line: string): void
  /** To standard error; a line for people. */
  say(line: string): void
  /** All of standard input; null where nobody gave anything, not even an empty file. */
  readInput(): Promise<Uint8Array | null>
  /** How much there is to read, where that is known: of a file. */
  inputBytes(): number | null
  /** Text that keeps every byte; see byteText.ts. */
  readLines(): AsyncIterable<string>
  /** Nobody reads lines any more, also who is waiting for one. */
  closeInput(): void
  /**
   * Runs a program with these variables beside its usual ones, and with the output of this process. Null when it has
   * ended well.
   *
   * With `stop`, the caller's interruption, this process outlives the program: it passes SIGTERM and SIGHUP on, and ignores
   * Ctrl-C, which the terminal sends to both. The program is not started if `stop` is aborted already.
   */
  runProgram(
    command: readonly string[],
    variables: Environment,
    stop?: AbortSignal,
  ): Promise<ProgramFailure | null>
  /**
   * Aborted when the process is asked to end, which it then does by itself; asked again, it ends at once.
   * After `until` is aborted, signals end the process as usual.
   */
  interruption(until?: AbortSignal): AbortSignal
  /** Like `interruption`, but not for Ctrl-C. */
  termination(until: AbortSignal): AbortSignal
  /** Called at each Ctrl-C, which then ends nothing by itself; the answer ends that. */
  onInterrupt(listener: () => void): () => void
  /** The terminals behind the standard output and the standard error; null where it is something else, or too simple. */
  readonly screen: Screen | null
  readonly errorScreen: Screen | null
  /** Asks for a line that can be edited; null where nobody sits at a terminal. */
  readonly prompt: Prompt | null
  pause(ms: number): Promise<void>
  /** Milliseconds of a clock that only goes forward. */
  now(): number
  /** One line typed without being shown, after a prompt; null where nobody sits at a terminal. */
  readonly askSecret: ((prompt: string) => Promise<string>) | null
  /** The metrics of a server, as text. */
  readMetrics(endpoint: string, options: ConnectOptions): Promise<string>
  /** What the SRV records of a name say; nothing where there are none. Rejects if there is no answer in time. */
  resolveService(name: string, timeoutMs: number): Promise<readonly ServiceAddress[]>
  connect(options: ConnectOptions): Promise<Connection>
}
