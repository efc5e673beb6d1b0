import { isError } from '@kvorum/model'
import { EngineError } from '../engine.js'

export const reasonOf = (error: unknown): string => {
  if (!isError(error)) return 'unknown error'
  const { cause } = error
  const code = isError(cause) && 'code' in cause ? cause.code : 'code' in error ? error.code : null
  return typeof code === 'string' ? code : 'unknown error'
}

/** LevelDB has one code for all errors of the system, and only its text tells them apart. */
const isDiskFull = (error: unknown): boolean =>
  isError(error) && (/no space left on device|quota exceeded/i.test(error.message) || isDiskFull(error.cause))

export function ioError(what: 'written' | 'read', error: unknown): EngineError {
  if (error instanceof EngineError) return error
  const message = isDiskFull(error)
    ? `The state store could not be ${what}: the disk is full. Free up disk space and start again.`
    : `The state store could not be ${what} (${reasonOf(error)}).`
  return new EngineError('io', message, { cause: error })
}

export const lockedError = (location: string, options?: ErrorOptions): EngineError =>
  new EngineError('locked', `Another process uses the state store ${location}.`, options)

export function openError(location: string, error: unknown): EngineError {
  if (error instanceof EngineError) return error
  const reason = reasonOf(error)
  const cause = { cause: error }
  switch (reason) {
    case 'LEVEL_LOCKED':
      return lockedError(location, cause)
    case 'LEVEL_CORRUPTION':
      return new EngineError(
        'corrupt',
        `The state store ${location} is damaged; it can be rebuilt from the other members.`,
        cause,
      )
    default:
      return new EngineError('io', `The state store ${location} could not be opened (${reason}).`, cause)
  }
}
