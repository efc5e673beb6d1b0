import {
  checkLinearizable,
  registerModel,
  SEARCH_STEPS_MAX,
  type History,
  type RegisterOp,
  type RegisterResult,
} from '@kvorum/sim'

export type RegisterHistory = History<RegisterOp, RegisterResult>

/** A search that gives up is a failure, too. */
export function* checkRegister(history: RegisterHistory, stepsMax = SEARCH_STEPS_MAX): Generator<string> {
  const verdict = checkLinearizable(registerModel, history, stepsMax)
  if (verdict.kind === 'unknown') yield `the checker gave up after ${stepsMax} steps`
  if (verdict.kind === 'illegal')
    yield `not linearizable at ${JSON.stringify(history.find(({ id }) => id === verdict.stuck))}`
}
