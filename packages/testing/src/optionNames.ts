import { KvorumError } from '@kvorum/client'
import { unknownOption } from '@kvorum/model'

/** A test with a misspelt option would pass without the faults that it asks for. */
export function checkNames<Options extends object>(
  owner: string,
  given: Options,
  names: readonly (keyof Options & string)[],
): void {
  const problem = unknownOption(owner, given, names)
  if (problem !== null) throw new KvorumError('ERR_KV_INVALID_ARGUMENT', problem)
}
