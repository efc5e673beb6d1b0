import { invalid } from './error.js'
import { shown } from './numbers.js'

/** Arguments other than keys and numbers, as plain JavaScript may pass them. */

/** Any truthy value turns a switch on, except text that says no: that is how flags and environment variables arrive. */
export const isOn = (given: boolean | undefined): boolean =>
  Boolean(given) && !(typeof given === 'string' && /^\s*(?:false|no|off|0)\s*$/i.test(given))

export function textOf(name: string, given: string): string {
  if (typeof given === 'string') return given
  throw invalid(`${name} must be text, not ${shown(given)}`)
}

export function checkFunction(name: string, given: unknown): void {
  if (typeof given !== 'function') throw invalid(`${name} must be a function, not ${shown(given)}`)
}

export const isRecord = (given: unknown): boolean =>
  typeof given === 'object' && given !== null && !Array.isArray(given)

export const notAnObject = (name: string, given: unknown): Error =>
  invalid(`${name} must be an object, not ${shown(given)}`)

export function checkObject(name: string, given: unknown): void {
  if (!isRecord(given)) throw notAnObject(name, given)
}
