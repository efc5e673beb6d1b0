import { InvariantError } from '@kvorum/model'
import { applySteps } from './applySteps.js'
import { answerSteps, readSteps, writeSteps } from './clientSteps.js'
import { compactSteps } from './compactSteps.js'
import type { Configuration, Prompt } from './configuration.js'
import { essenceOf } from './essence.js'
import { Violated, type Model, type Step } from './explore.js'
import { farSteps } from './farWatch.js'
import { oracleAnswerSteps, oracleSteps, type Emit } from './oracleSteps.js'
import { PropertyError } from './properties.js'
import type { Context, Rules } from './rules.js'
import { shardSteps } from './shardSteps.js'
import { switchSteps } from './switchSteps.js'
import { transactionSteps } from './transactionSteps.js'
import { hearSteps, replicaSteps, settleSteps, watchSteps } from './watchSteps.js'
import { initialWorld, type World } from './world.js'
import { mergeSteps } from './mergeSteps.js'

/**
 * The revision protocol of several shards, as everything that may happen next in one small world. The steps call the
 * functions that the node calls; what is modelled here is only what is around them: logs that commit, leaders that are
 * deposed and do not know it, messages that are late, doubled or lost, and a state machine of four keys.
 *
 * A lost message is one that is never delivered; a message to a deposed leader that could only be lost is not explored.
 */
export function revisionModel(rules: Rules, plan: Configuration): Model<World> {
  const context: Context = { rules, plan }
  const prompt = plan.prompt.flatMap(kind => PROMPT_STEPS[kind])
  return {
    initial: initialWorld(rules, plan),
    next: world => stepsOf(context, world, STEPS).map(step => hurried(context, step, prompt)),
    essence: world => essenceOf(plan, world),
    atEnd: world => judgeEnd(plan, world),
  }
}

type Steps = (context: Context, world: World, emit: Emit) => void

const STEPS: readonly Steps[] = [
  oracleAnswerSteps,
  oracleSteps,
  answerSteps,
  writeSteps,
  readSteps,
  shardSteps,
  applySteps,
  settleSteps,
  transactionSteps,
  hearSteps,
  replicaSteps,
  watchSteps,
  farSteps,
  switchSteps,
  compactSteps,
  mergeSteps,
]

const PROMPT_STEPS: Readonly<Record<Prompt, readonly Steps[]>> = {
  oracle: [oracleAnswerSteps],
  answers: [answerSteps],
  leaders: [(context, world, emit) => applySteps(context, world, emit, false)],
  promises: [settleSteps, hearSteps],
  replicas: [replicaSteps],
}

/** A step, followed by all prompt steps that it makes possible. */
function hurried(context: Context, step: Step<World>, prompt: readonly Steps[]): Step<World> {
  if (step.to instanceof Violated) return step
  const [next] = stepsOf(context, step.to, prompt)
  return next === undefined
    ? step
    : hurried(context, { label: `${step.label}; ${next.label}`, to: next.to }, prompt)
}

function stepsOf(context: Context, world: World, kinds: readonly Steps[]): Step<World>[] {
  const steps: Step<World>[] = []
  const emit: Emit = (label, act) => {
    const to = attempt(act)
    if (to !== null) steps.push({ label, to })
  }
  for (const add of kinds) {
    const broken = attempt(() => {
      add(context, world, emit)
      return null
    })
    if (broken !== null) steps.push({ label: 'a leader looks at what it has', to: broken })
  }
  return steps
}

function attempt(act: () => World | null): World | Violated | null {
  try {
    return act()
  } catch (error) {
    if (error instanceof PropertyError) return new Violated(error.message)
    if (error instanceof InvariantError) return new Violated(`Assertion: ${error.message}`)
    throw error
  }
}

function judgeEnd(plan: Configuration, world: World): Violated | null {
  const locked = world.shards.findIndex(({ end }) => end.transactions.prepared.length > 0)
  if (locked >= 0 && (plan.coordinatorCrash || plan.mustFinish))
    return new Violated(`End: shard ${locked + 1} is locked and nothing more happens`)
  if (!plan.mustFinish) return null
  const compacted = world.shards.findIndex(({ end }) => end.compacted < (world.compaction?.at ?? 0))
  if (compacted >= 0) return new Violated(`End: shard ${compacted + 1} is not compacted`)
  const open = [...world.writes, ...world.reads, ...world.transactions].filter(
    ({ stage }) => stage !== 'done' && stage !== 'over',
  )
  return open.length === 0 ? null : new Violated('End: something is not finished, and nothing more happens')
}
