import { accountDifferences } from './accounts.js'
import { withCopier } from './begin.js'
import { revisionOf } from './cluster.js'
import type { Copier, Move } from './copier.js'
import { diverged, isTemporary, messageOf } from './failures.js'
import { alarmsOf, fence, liftFence } from './fence.js'
import { LeaseKeeper } from './leaseKeeper.js'
import { markDone } from './markers.js'
import { withPair, type Pair, type Side } from './side.js'

/** The destination is close enough when it reaches the source's current revision within this time. */
const CLOSE_MS = 250
const RETRY_MS = 500
const START_TRIES_MAX = 3
const TRIES_MAX = 10

export interface SwitchLimits {
  readonly catchUpMs: number
  readonly pauseMs: number
}

/** Stops writes to the source for good, with all of them in the destination. If that fails, the source stays in service. */
export async function switchOver(move: Move, sides: Pair<Side>, limits: SwitchLimits): Promise<void> {
  const { io } = move
  // A retry gets what is left. The comparison before it does not count, as in the first attempt.
  let catchUpMs = limits.catchUpMs
  const run = async (pair: Pair, copier: Copier): Promise<void> => {
    await checkReady(pair)
    const deadline = io.now() + catchUpMs
    try {
      await catchUp(move, pair, copier, deadline)
      // That may have taken minutes, in which users and alarms can change.
      await checkReady(pair)
      await catchUp(move, pair, copier, deadline)
    } finally {
      catchUpMs = deadline - io.now()
    }
    move.stop.throwIfAborted()
    const fencedAt = io.now()
    await copyTheRest(move, pair, copier, limits.pauseMs).catch((error: unknown) =>
      rollBack(move, sides.source, error),
    )
    await finish(move, sides.destination)
    io.write(
      `Switched over at revision ${move.equalAt}, ${Math.round(io.now() - fencedAt)} ms after stopping writes to the source.\n` +
        'The destination has every write. Point the clients at it, then stop the source.\n',
    )
  }
  await new LeaseKeeper(io, move.claim.id).during(sides.destination, () =>
    // Only failures before the fence count as temporary.
    retried(move, START_TRIES_MAX, () =>
      withPair(sides, pair => withCopier(move, pair, copier => run(pair, copier))),
    ),
  )
}

async function checkReady(pair: Pair): Promise<void> {
  for (const name of ['source', 'destination'] as const)
    if ((await alarmsOf(pair[name])).length > 0)
      throw new Error(`the ${name} has an alarm (see kvorum alarm list). Resolve it, and switch over again.`)
  const differences = await accountDifferences(pair)
  if (differences.length > 0)
    throw new Error(
      `${differences.join('; ')}. Make users and roles the same in both clusters, and switch over again.`,
    )
}

async function catchUp(move: Move, pair: Pair, copier: Copier, deadline: number): Promise<void> {
  const { io } = move
  for (;;) {
    const target = await revisionOf(pair.source)
    const begun = io.now()
    while (move.equalAt < target) {
      if (io.now() > deadline)
        throw new Error(
          'the destination did not catch up within --catch-up-timeout. Try again when the source has fewer writes.',
        )
      await copier.step()
    }
    if (io.now() - begun <= CLOSE_MS) return
  }
}

async function copyTheRest(move: Move, pair: Pair, copier: Copier, limitMs: number): Promise<void> {
  const deadline = move.io.now() + limitMs
  const checkTime = (): void => {
    move.stop.throwIfAborted()
    if (move.io.now() > deadline) throw new Error('the last writes were not copied within --max-pause')
  }
  const final = await fence(pair.source, copier.leases)
  for (checkTime(); move.equalAt < final.revision; checkTime()) await copier.copy()
  await copier.checkClaim()
  await copier.leases.match(final.leases)
  const reached = await revisionOf(pair.destination)
  if (reached !== final.revision)
    throw diverged(`it is at revision ${reached}, but the source ended at ${final.revision}`)
}

async function rollBack(move: Move, source: Side, cause: unknown): Promise<never> {
  const state = await retried(move, TRIES_MAX, () => source.withAny(liftFence)).then(
    () => 'The source accepts writes again.',
    (error: unknown) =>
      `The source may still refuse writes (${messageOf(error)}): run kvorum alarm disarm on it.`,
  )
  throw new Error(`${messageOf(cause)}\nThe switch-over was canceled. ${state}`, { cause })
}

/** There is no rolling back from here: followers may have seen the marker even if its answer was lost. */
async function finish(move: Move, destination: Side): Promise<void> {
  await retried(move, TRIES_MAX, () => destination.withAny(markDone)).catch((cause: unknown) => {
    throw new Error(
      `${messageOf(cause)}\nThe destination has every write, but has stopped answering, and the source refuses writes. ` +
        'Stop kvorum follow. Then either move the clients to the destination, or run kvorum alarm disarm on the source.',
      { cause },
    )
  })
}

async function retried({ io }: Move, most: number, act: () => Promise<unknown>): Promise<unknown> {
  for (let tries = 1; ; tries++) {
    try {
      return await act()
    } catch (error) {
      if (tries === most || !isTemporary(error)) throw error
      await io.pause(RETRY_MS)
    }
  }
}
