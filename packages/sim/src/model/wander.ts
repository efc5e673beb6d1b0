import type { Random } from '../determinism/random.js'
import { Violated, type Explored, type Model, type Step } from './explore.js'

/** Some steps can repeat for ever. */
const STEPS_MAX = 200
const NEW_PRIORITY_CHANCE = 0.15

/**
 * One random path through a model that is too large to explore. Bugs tend to need one step that is late for a long time, which
 * choosing evenly would hardly ever give. So each step has a priority, and keeps it until it is taken or gets a new one.
 */
export function wander<State extends object>(model: Model<State>, random: Random): Explored['violation'] {
  const priorities = new Map<string, number>()
  const priorityOf = ({ label }: Step<State>): number => {
    if (!priorities.has(label)) priorities.set(label, random.float())
    return priorities.get(label)!
  }
  const trace: string[] = []
  for (let state = model.initial; trace.length < STEPS_MAX;) {
    const steps = model.next(state)
    if (steps.length === 0) {
      const verdict = model.atEnd(state)
      return verdict === null ? null : { what: verdict.what, trace }
    }
    if (random.chance(NEW_PRIORITY_CHANCE)) priorities.delete(random.pick(steps).label)
    const { label, to } =
      steps.find(step => step.to instanceof Violated) ??
      steps.reduce((best, step) => (priorityOf(step) > priorityOf(best) ? step : best))
    trace.push(label)
    if (to instanceof Violated) return { what: to.what, trace }
    priorities.delete(label)
    state = to
  }
  return null
}
