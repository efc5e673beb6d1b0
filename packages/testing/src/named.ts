import { inspect } from 'node:util'
import { isError } from '@kvorum/model'

const LINES_SHOWN = 20

/** The same error, which now says how to have it again, and what happened before it. */
export function named(thrown: unknown, seed: number, seconds: number, history: readonly string[]): unknown {
  const error = isError(thrown)
    ? thrown
    : new Error(typeof thrown === 'string' ? thrown : inspect(thrown), { cause: thrown })
  const before = history.slice(-LINES_SHOWN).map(line => `  ${line}`)
  const { message, stack } = error
  const note = [`simulated with seed ${seed}, until ${seconds.toFixed(6)} s:`, ...before].join('\n')
  const told = `${message}\n${note}`
  try {
    error.message = told
    // Some runners show the one, some the other.
    if (stack !== undefined)
      error.stack = stack.includes(message) ? stack.replace(message, () => told) : `${stack}\n${note}`
  } catch {
    // A frozen error: the seed is told beside it.
    return new Error(told, { cause: error })
  }
  return error
}
