import { checkClusters, isCompacted } from './cluster.js'
import { compareKeys } from './compare.js'
import { Copier, revisionsOf, type Move } from './copier.js'
import { START_OVER } from './failures.js'
import { checkNotFenced } from './fence.js'
import { leasesBeforeSwitch } from './markers.js'
import type { Pair } from './side.js'

const CLAIM_MS = 250

/** Checks that the destination is a copy of the source, waits for the claim, and holds it while `use` runs. */
export async function withCopier<Value>(
  move: Move,
  pair: Pair,
  use: (copier: Copier) => Promise<Value>,
): Promise<Value> {
  await leasesBeforeSwitch(pair.destination)
  await checkNotFenced(pair.source)
  await checkClusters(pair)
  // The long comparison comes first, while another process may still be copying.
  await findEqualRevision(move, pair)
  try {
    await awaitClaim(move, pair)
    await checkNotFenced(pair.source)
    await findEqualRevision(move, pair)
    const copier = new Copier(move, pair)
    await copier.check()
    return await use(copier)
  } finally {
    // If this fails, the claim expires once the process has ended.
    await move.claim.release(pair.destination).catch(() => undefined)
  }
}

async function awaitClaim({ io, claim, stop }: Move, { destination }: Pair): Promise<void> {
  for (let isFirst = true; !(await claim.take(destination)); isFirst = false) {
    if (isFirst) io.say('Another process is copying to the destination. Waiting to take over.')
    await io.pause(CLAIM_MS * (1 + Math.random()))
    stop.throwIfAborted()
  }
}

/** Afterwards both clusters have their history from `move.equalAt` on. */
async function findEqualRevision(move: Move, pair: Pair): Promise<void> {
  const { destination: revision } = await revisionsOf(pair)
  if (move.equalAt > 0 && move.equalAt <= revision && (await bothHave(pair, move.equalAt))) return
  if (await isCompacted(pair.source, revision))
    throw new Error(
      `the destination is at revision ${revision}, and the source has already compacted the changes after it.\n` +
        `${START_OVER} If this happens again, let the source keep more history.`,
    )
  await reportComparison(move, pair, revision)
  move.equalAt = revision
}

const bothHave = async ({ source, destination }: Pair, revision: number): Promise<boolean> =>
  !(await isCompacted(source, revision)) && !(await isCompacted(destination, revision))

export async function reportComparison({ io, stop }: Move, pair: Pair, revision: number): Promise<void> {
  const keys = await compareKeys(pair, revision, stop)
  io.write(`Compared ${keys} ${keys === 1 ? 'key' : 'keys'} at revision ${revision}: no differences.\n`)
}
