/** For files that set no timeout of their own, as in .taprc. */
export const TIMEOUT_SECONDS = 180

export type Totals = Record<'total' | 'pass' | 'fail' | 'skip', number>

export interface Verdict {
  readonly ok: boolean
  readonly seconds: number
}

export interface FileResult extends Verdict {
  readonly file: string
  readonly counts: Totals
  readonly output: string
}

/** How a process of one or more test files ended. */
export interface Ending {
  /** The exit status, or the signal. */
  readonly status: number | string
  readonly seconds: number
  readonly output: string
}

const END_OF_FILE = /^# end of file (\{.*\})$/m

/** The comment that follows each file's output in a shared process. */
export const endOfFile = (verdict: Verdict): string => `end of file ${JSON.stringify(verdict)}`

/** A file passes if it ends with status 0, and its totals name some checks and no failure. */
export function resultAlone(file: string, { status, seconds, output }: Ending): FileResult {
  return judge({ file, ok: status === 0, seconds, counts: totalsIn(output), output }, `ended with ${status}`)
}

/** The results of files that shared a process. If the process ended badly though they all passed, the last one fails. */
export function resultsTogether(files: readonly string[], { status, output }: Ending): FileResult[] {
  const parts = output.split(END_OF_FILE)
  const results = files.map((file, i) => {
    const [own = '', verdict] = parts.slice(2 * i)
    const told = { file, output: own, counts: checksIn(own) }
    if (verdict !== undefined) return judge({ ...told, ...(JSON.parse(verdict) as Verdict) }, 'ended')
    return judge({ ...told, ok: false, seconds: 0 }, `was cut off by ${status}`)
  })
  const last = results.at(-1)
  if (status === 0 || last === undefined || results.some(result => !result.ok)) return results
  const rest = parts.at(-1) ?? ''
  return [...results.slice(0, -1), judge({ ...last, ok: false, output: rest }, `ended with ${status}`)]
}

/** Counts a failure that no check has reported, such as a crash. */
function judge(result: FileResult, how: string): FileResult {
  const { ok, counts, output } = result
  if (counts.fail > 0) return { ...result, ok: false }
  if (ok && counts.total > 0) return result
  return {
    ...result,
    ok: false,
    counts: { ...counts, total: counts.total + 1, fail: 1 },
    output: `${output}\n# It ${how} after ${counts.total} checks.`,
  }
}

/** tap ends with `# { total: 9, pass: 8, fail: 1 }`, and leaves out what is zero. */
function totalsIn(output: string): Totals {
  const line = output.match(/^# \{ total: .*\}$/gm)?.at(-1) ?? ''
  const count = (name: keyof Totals): number => Number(new RegExp(`${name}: (\\d+)`).exec(line)?.[1] ?? 0)
  return { total: count('total'), pass: count('pass'), fail: count('fail'), skip: count('skip') }
}

/**
 * tap has no totals for a subtest. The lines that end with a time are those of subtests, not of checks. As in tap's totals,
 * a test without checks of its own, such as one that uses node:assert, counts as one.
 */
function checksIn(output: string): Totals {
  const flattened = output.replace(/^ +1\.\.0\n( +(?:not )?ok \d+).*$/gm, '$1')
  const checks = (flattened.match(/^ *(not )?ok \d+.*$/gm) ?? []).filter(line => !/ # time=\S+$/.test(line))
  const fail = checks.filter(line => /^ *not /.test(line)).length
  const skip = checks.filter(line => /^ *ok .* # SKIP/.test(line)).length
  return { total: checks.length, pass: checks.length - fail - skip, fail, skip }
}
