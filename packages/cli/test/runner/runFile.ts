import { spawn } from 'node:child_process'
import { once } from 'node:events'

export type Totals = Record<'total' | 'pass' | 'fail' | 'skip', number>

export interface FileResult {
  readonly ok: boolean
  readonly seconds: number
  readonly counts: Totals
  readonly output: string
}

/** For files that set no timeout of their own, as in .taprc. */
const TIMEOUT_SECONDS = 180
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

/** A file passes if it ends with status 0, and its totals name some checks and no failure. */
export async function runFile(file: string): Promise<FileResult> {
  const begun = performance.now()
  const { status, output } = await outputOf(file)
  const counts = totalsIn(output)
  const ok = status === 0 && counts.total > 0 && counts.fail === 0
  const seconds = (performance.now() - begun) / 1000
  if (ok || counts.fail > 0) return { ok, seconds, counts, output }
  const crashed = { ...counts, total: counts.total + 1, fail: 1 }
  return {
    ok,
    seconds,
    counts: crashed,
    output: `${output}\n# It ended with ${status} after ${counts.total} checks.`,
  }
}

async function outputOf(file: string): Promise<{ status: number | string; output: string }> {
  const child = spawn(process.execPath, [...ENGINE_FLAGS, file], {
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
  return { status: code ?? signal, output: Buffer.concat([...told, ...errors]).toString() }
}

/** tap ends with `# { total: 9, pass: 8, fail: 1 }`, and leaves out what is zero. */
function totalsIn(output: string): Totals {
  const line = output.match(/^# \{ total: .*\}$/gm)?.at(-1) ?? ''
  const count = (name: keyof Totals): number => Number(new RegExp(`${name}: (\\d+)`).exec(line)?.[1] ?? 0)
  return { total: count('total'), pass: count('pass'), fail: count('fail'), skip: count('skip') }
}
