import { once } from 'node:events'
import { fstatSync, writeFileSync, type Stats } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { calledAs, versionAsCalled } from './calledAs.js'
import { givenArguments } from './commandLine.js'
import { FAILED, GOES_ON } from './exitStatus.js'
import { linesOf } from './inputLines.js'
import { runningCluster } from './dev/runningCluster.js'
import type { Environment, Io } from './io.js'
import { run } from './run.js'
import { screenOf } from './screen.js'
import type { Prompt } from './shell/prompt.js'
import { readSecret } from './terminal.js'

/** The process behind the command. */

let closedOutputError: string | null = null

function outputFailed(error: NodeJS.ErrnoException): never {
  const line =
    error.code === 'EPIPE' ? closedOutputError : `Error: cannot write to standard output: ${error.message}`
  // A reader that has seen enough (`| head`) closes the pipe; that is no failure of ours.
  if (line === null) process.exit()
  io.say(line)
  process.exit(FAILED)
}

process.stdout.on('error', outputFailed)

/** When the disk fills up, process.stdout drops the part of a write that does not fit, and reports nothing. */
function writeToFile(output: string | Uint8Array): void {
  try {
    writeFileSync(1, output)
  } catch (error) {
    outputFailed(error as Error)
  }
}

function writeToStream(output: string | Uint8Array): void {
  process.stdout.write(output)
  const error: NodeJS.ErrnoException | null = process.stdout.errored
  // The event comes later, when the command may already have reported success.
  if (error !== null && error.code !== 'EPIPE') outputFailed(error)
}

async function drained(): Promise<void> {
  if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain')
}

// Nobody hears what went wrong; that is no reason to go wrong.
process.stderr.on('error', () => undefined)

async function readInput(): Promise<Uint8Array | null> {
  if (process.stdin.isTTY) io.say('Type the value, then Ctrl-D on a line of its own.')
  const fromFile = isFile(0)
  const chunks: Uint8Array[] = []
  for await (const chunk of process.stdin) chunks.push(chunk as Uint8Array)
  return chunks.length === 0 && !fromFile ? null : Buffer.concat(chunks)
}

function statsOf(descriptor: number): Stats | null {
  try {
    return fstatSync(descriptor)
  } catch {
    return null
  }
}

/** An empty file is an empty value; a closed or empty pipe and /dev/null are nothing. */
const isFile = (descriptor: number): boolean => statsOf(descriptor)?.isFile() === true

/** Node gives a directory as an empty stream. */
function readLines(): AsyncIterable<string> {
  if (statsOf(0)?.isDirectory() === true)
    throw new Error('standard input is a directory: redirect a file instead')
  return linesOf(process.stdin)
}

function inputBytes(): number | null {
  return isFile(0) ? fstatSync(0).size : null
}

function askSecret(prompt: string): Promise<string> {
  const say = (text: string): void => void process.stderr.write(text)
  say(prompt)
  return readSecret(process.stdin, say)
}

function abortedBy(signals: readonly NodeJS.Signals[], until?: AbortSignal): AbortSignal {
  const asked = new AbortController()
  if (until?.aborted === true) return asked.signal
  for (const signal of signals) {
    const abort = (): void => asked.abort(new Error(`stopped by ${signal}`))
    process.once(signal, abort)
    until?.addEventListener('abort', () => void process.off(signal, abort))
  }
  return asked.signal
}

function onInterrupt(listener: () => void): () => void {
  process.on('SIGINT', listener)
  return () => void process.off('SIGINT', listener)
}

/** Loaded when it is needed, and made once: it keeps what was pasted for the next question. */
function terminalPrompt(): Prompt {
  const output = process.stdout.isTTY ? process.stdout : process.stderr
  const made = import('./shell/prompt.js').then(({ createPrompt }) => createPrompt(process.stdin, output))
  return async question => (await made)(question)
}

/** Whoever names no endpoint means the cluster that runs here: also when its first node does not. */
function environment(): Environment {
  const { env } = process
  if (env['KVORUM_ENDPOINTS'] || env['ETCDCTL_ENDPOINTS']) return env
  const local = runningCluster()
  return local === null ? env : { ...env, KVORUM_ENDPOINTS: local }
}

let ownPrompt: Prompt | null = null

const io: Io = {
  env: environment(),
  write: isFile(1) ? writeToFile : writeToStream,
  drained,
  say: line => void process.stderr.write(`${line}\n`),
  failOnClosedOutput: line => void (closedOutputError = line),
  readInput,
  inputBytes,
  readLines,
  closeInput: () => void process.stdin.destroy(),
  runProgram: async (...asked) => (await import('./program.js')).runProgram(...asked),
  interruption: until => abortedBy(['SIGINT', 'SIGTERM', 'SIGHUP'], until),
  termination: until => abortedBy(['SIGTERM', 'SIGHUP'], until),
  onInterrupt,
  screen: screenOf(process.stdout, process.env),
  errorScreen: screenOf(process.stderr, process.env),
  prompt: process.stdin.isTTY ? question => (ownPrompt ??= terminalPrompt())(question) : null,
  pause: ms => sleep(ms),
  now: () => performance.now(),
  askSecret: process.stdin.isTTY ? askSecret : null,
  readMetrics: async (endpoint, options) => (await import('./readMetrics.js')).readMetrics(endpoint, options),
  resolveService: async (name, timeoutMs) =>
    (await import('./resolveService.js')).resolveService(name, timeoutMs),
  // A server has no use for the client, and would wait for it to be loaded.
  connect: async options => (await import('./connect.js')).connect(options),
}

const LEAVE_MS = 100

/** A connection to an address that never answers would keep the process for minutes; what was printed goes out first. */
function leave(): void {
  const isPrinted = process.stdout.writableLength === 0 && process.stderr.writableLength === 0
  setTimeout(isPrinted ? () => process.exit() : leave, LEAVE_MS).unref()
}

const [, program] = process.argv
const given = givenArguments(process.argv.slice(2), process.env)
const version = versionAsCalled(program, given)
if (version !== null) io.write(version)
else
  void run(io, calledAs(program, given)).then(status => {
    // A server says its own status.
    if (status === GOES_ON) return
    if (status !== 0) process.exitCode = status
    leave()
  })
