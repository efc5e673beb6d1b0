import type { Millis } from './ids.js'

/**
 * Where a request is on its way through a node, in the order in which it gets there. A write passes `replicate`, `disk`
 * and `apply`, a linearizable read `confirm`, `catchUp` and `store`, what another node leads `forward`.
 */
export const STAGES = [
  /** In the inbox, until a turn takes it up. */
  'queue',
  /** No leader is known that it could go to. */
  'leader',
  /** At the leader's node, and on the way there and back. */
  'forward',
  /** Proposed; a majority does not have it yet. */
  'replicate',
  /** Committed; this node's own disk does not have it yet. */
  'disk',
  /** What came before it is applied, its rows are fetched, it is applied itself. */
  'apply',
  /** The leader proves that it still leads. */
  'confirm',
  /** The state machine has not got to where the read was confirmed. */
  'catchUp',
  /** Rows are read. */
  'store',
  /** Answered, and not yet taken by whoever asked. */
  'reply',
] as const

export type Stage = (typeof STAGES)[number]

/** How long a request spent in each stage; zero where it began and ended a stage in one turn. */
export type StageTimes = Record<Stage, Millis>

/**
 * A zero that V8 stores as a fraction. With a whole number, the objects change their shape when a field first gets a time, and
 * optimised code may go on making the old shape, so that each one has to be converted.
 */
const NO_TIME = -0

export const createStageTimes = (): StageTimes => ({
  queue: NO_TIME,
  leader: NO_TIME,
  forward: NO_TIME,
  replicate: NO_TIME,
  disk: NO_TIME,
  apply: NO_TIME,
  confirm: NO_TIME,
  catchUp: NO_TIME,
  store: NO_TIME,
  reply: NO_TIME,
})

/** In the order of STAGES. Here and below every field is named: V8 takes several times as long for `times[stage]`. */
export const listStageTimes = (times: StageTimes): readonly Millis[] => [
  times.queue,
  times.leader,
  times.forward,
  times.replicate,
  times.disk,
  times.apply,
  times.confirm,
  times.catchUp,
  times.store,
  times.reply,
]

export function addStageTime(times: StageTimes, stage: Stage, ms: Millis): Millis {
  switch (stage) {
    case 'queue':
      return (times.queue += ms)
    case 'leader':
      return (times.leader += ms)
    case 'forward':
      return (times.forward += ms)
    case 'replicate':
      return (times.replicate += ms)
    case 'disk':
      return (times.disk += ms)
    case 'apply':
      return (times.apply += ms)
    case 'confirm':
      return (times.confirm += ms)
    case 'catchUp':
      return (times.catchUp += ms)
    case 'store':
      return (times.store += ms)
    case 'reply':
      return (times.reply += ms)
  }
}
