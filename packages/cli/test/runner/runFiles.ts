import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { resultAlone, resultsTogether, TIMEOUT_SECONDS, type Ending, type FileResult } from './report.js'

const TOGETHER = relative('.', fileURLToPath(new URL('together.js', import.meta.url)))

/** tap cannot end a test that never gives way. */
const KILL_MS = 25 * 60_000
/** A process that the test has left behind may keep its output open. */
const OUTPUT_MS = 5_000

/**
 * Node.js reads extra certificates at every start, which takes longer than the start itself, and the tests start thousands of
 * processes. Only npm needs them, to reach its registry: the test that runs it finds them under the other name.
 */
const { NODE_EXTRA_CA_CERTS: KVORUM_TEST_REGISTRY_CERTS, ...inherited } = process.env
const env = { KVORUM_TEST_REGISTRY_CERTS, ...inherited, TAP: '1', TAP_TIMEOUT: String(TIMEOUT_SECONDS) }

/**
 * Most files end after a few seconds, so optimising their code eagerly costs more than it saves. The other core is busy, and cannot
 * help to collect garbage. Only the V8 of Node.js 20 has the last flag.
 */
const ENGINE_FLAGS = [
  '--min-semi-space-size=16',
  '--no-parallel-scavenge',
  ...(process.versions.node.startsWith('20.') ? ['--interrupt-budget=300000'] : []),
]

/** What to give `node` to run these files in one process. */
export const argumentsFor = (files: readonly string[]): readonly string[] =>
  files.length === 1 ? files : [TOGETHER, ...files]

/** Runs the files in one process. */
export async function runFiles(files: readonly string[]): Promise<FileResult[]> {
  const ending = await run(argumentsFor(files))
  return files.length === 1 ? files.map(file => resultAlone(file, ending)) : resultsTogether(files, ending)
}

async function run(args: readonly string[]): Promise<Ending> {
  const begun = performance.now()
  const child = spawn(process.execPath, [...ENGINE_FLAGS, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env,
    timeout: KILL_MS,
    killSignal: 'SIGKILL',
  })
  const [told, errors]: [Buffer[], Buffer[]] = [[], []]
  child.stdout.on('data', (piece: Buffer) => told.push(piece))
  child.stderr.on('data', (piece: Buffer) => errors.push(piece))
  child.once('exit', () =>
    setTimeout(() => [child.stdout, child.stderr].forEach(each => each.destroy()), OUTPUT_MS).unref(),
  )
  const [code, signal] = (await once(child, 'close')) as [number | null, string]
  const seconds = (performance.now() - begun) / 1000
  return { status: code ?? signal, seconds, output: Buffer.concat([...told, ...errors]).toString() }
}
