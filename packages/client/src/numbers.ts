import { invalid } from './error.js'
import { isPromise } from './isPromise.js'

/** Numbers as callers hand them in. NaN, fractions and text would otherwise travel as another number, or as none. */

export function wholeNumber(name: string, given: number, least = Number.MIN_SAFE_INTEGER): number {
  if (!Number.isSafeInteger(given)) throw invalid(`${name} must be a whole number, not ${shown(given)}`)
  if (given < least) throw invalid(`${name} must be ${least} or more, not ${given}`)
  return given
}

export function positive(name: string, value: number): number {
  if (!(typeof value === 'number' && value > 0))
    throw invalid(`${name} must be a positive number, not ${shown(value)}`)
  return value
}

/** Of a lease or a member: 64 bits. A number is taken where it is exact. */
export function idOf(name: string, given: bigint): bigint {
  const id: unknown = Number.isSafeInteger(given) ? BigInt(given) : given
  if (typeof id !== 'bigint') throw invalid(`${name} must be a bigint, not ${shown(given)}`)
  if (BigInt.asIntN(64, id) !== id && BigInt.asUintN(64, id) !== id)
    throw invalid(`${name} ${id} has more than 64 bits`)
  return id
}

/** What was handed in instead of something else, without its contents. */
export function shown(given: unknown): string {
  if (given === null || given === undefined || typeof given === 'boolean') return String(given)
  if (typeof given === 'number') return `the number ${given}`
  if (typeof given === 'string') return 'text'
  if (typeof given !== 'object') return `a ${typeof given}`
  if (isPromise(given)) return 'a promise (await is missing)'
  return Array.isArray(given) ? 'an array' : 'an object'
}
