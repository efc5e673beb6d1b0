import type { Connection } from '../connection.js'
import { accountDifferences } from './accounts.js'
import { reportComparison, withCopier } from './begin.js'
import { copyCompaction, revisionOf } from './cluster.js'
import type { Copier, Move } from './copier.js'
import { hasCode, isTemporary, SwitchedOver, unless } from './failures.js'
import { forwardRenewals, LeaseKeeper } from './leaseKeeper.js'
import { withPair, type Pair, type Side } from './side.js'

const RETRY_MS = 500
/** After the switch-over, a source that does not answer for this long has been stopped; an election takes less. */
const STOPPED_MS = 5000

/** Keeps the destination equal to the source until the switch-over. Waits for a cluster that is down. */
export async function follow(move: Move, sides: Pair<Side>, compareMs: number): Promise<void> {
  const keeper = new LeaseKeeper(move.io, move.claim.id)
  await keeper.during(sides.destination, () => untilSwitched(move, sides, keeper, compareMs))
  move.io.write(
    'The switch-over is complete. Leases that clients still renew at the source are kept alive until it stops.\n',
  )
  await sides.destination.withAny(destination => forwardUntilStopped(move, sides.source, destination))
}

async function untilSwitched(
  move: Move,
  sides: Pair<Side>,
  keeper: LeaseKeeper,
  compareMs: number,
): Promise<void> {
  const reported = new Set<string>()
  while (!keeper.isSwitched) {
    try {
      await withPair(sides, pair =>
        withCopier(move, pair, async copier => {
          await resume(move, pair, copier)
          reported.clear()
          return copyAndCompare(move, pair, copier, compareMs)
        }),
      )
    } catch (error) {
      if (error instanceof SwitchedOver) return
      if (!isTemporary(error)) throw error
      // The details in brackets differ from one attempt to the next.
      const gist = error.message.replace(/ \(.*/s, '')
      if (!reported.has(gist)) move.io.say(`Waiting: ${error.message}`)
      reported.add(gist)
    }
    await move.io.pause(RETRY_MS)
    move.stop.throwIfAborted()
  }
}

/** Copies a first revision, if there is one, so that an attempt that is stuck where the last one was prints nothing. */
async function resume(move: Move, pair: Pair, copier: Copier): Promise<void> {
  const from = move.equalAt
  if (from < (await revisionOf(pair.source))) while (move.equalAt === from) await copier.step()
  move.io.write(`Following from revision ${from}.\n`)
}

/** Comparisons run beside the copying, so that a large cluster does not fall behind. */
async function copyAndCompare(move: Move, pair: Pair, copier: Copier, compareMs: number): Promise<never> {
  const { io } = move
  const failed = new AbortController()
  let compareAt = io.now() + compareMs
  for (let target = await revisionOf(pair.source); ; await copier.step()) {
    failed.signal.throwIfAborted()
    if (move.equalAt >= target) {
      io.write(`Caught up at revision ${move.equalAt}. You can run kvorum switch-over.\n`)
      target = Infinity
    }
    if (io.now() < compareAt) continue
    compareAt = Infinity
    compareAll(move, pair).then(
      () => (compareAt = io.now() + compareMs),
      (error: unknown) => failed.abort(error),
    )
  }
}

async function compareAll(move: Move, pair: Pair): Promise<void> {
  const { io } = move
  if ((await unless(reportComparison(move, pair, move.equalAt), 'ERR_KV_COMPACTED')) === null)
    io.say('Skipped a comparison, because its revision was compacted before it finished.')
  for (const difference of await accountDifferences(pair))
    io.say(`Fix this before the switch-over: ${difference}.`)
  await copyCompaction(pair, move.equalAt)
  const behind = Math.max(0, (await revisionOf(pair.source)) - move.equalAt)
  io.write(`At revision ${move.equalAt}, ${behind} behind the source.\n`)
}

async function forwardUntilStopped({ io, stop }: Move, side: Side, destination: Connection): Promise<void> {
  for (let answeredAt = io.now(); io.now() - answeredAt < STOPPED_MS; await io.pause(RETRY_MS)) {
    try {
      return await side.withAny(async source => {
        while (!stop.aborted && (await forwardRenewals({ source, destination }))) {
          answeredAt = io.now()
          await io.pause(RETRY_MS)
        }
      })
    } catch (error) {
      // A fenced kvorum renews no leases.
      if (hasCode(error, 'ERR_KV_CORRUPT')) return
      if (!isTemporary(error)) throw error
    }
  }
}
