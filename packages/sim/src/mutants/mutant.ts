import type { ProfileName } from '../plan/profileNames.js'
import type { Draw } from '../plan/swarm.js'

export interface Patch {
  /** Relative to packages/. */
  readonly file: string
  readonly text: string
  readonly replacement: string
}

/** The verdict when the code itself detects that it cannot continue. */
export const BY_ITSELF = 'a promise of the code to itself'

/**
 * A deliberate bug, as a patch of one built file. `text` must occur exactly once, so that an outdated mutant is noticed.
 *
 * A mutant that survives reveals a blind spot of the simulator, even if its `test` still fails. A change in timing can make
 * a known seed miss it. Check first whether a newer guard hides the bug; if so, disable that too, in `also`. Otherwise try
 * other profiles, or add one that makes the race likely.
 */
export interface Mutant extends Patch {
  readonly id: `M${number}`
  readonly title: string
  /** Disables other guards that would hide the bug. A seed counts only if it passes with these patches alone. */
  readonly also?: readonly Patch[]
  /** The faults under which it is hunted. */
  readonly profile: ProfileName
  /** The set of random choices for the hunt; absent: `USUAL_DRAW`. */
  readonly draw?: Draw
  /** Length of the phase with faults, if a shorter run is enough. */
  readonly virtualSeconds?: number
  /** Seeds that were seen to kill it; tried first. */
  readonly seeds: readonly number[]
  /** Relative to packages/: a built test that kills it. For mutants that few seeds find. */
  readonly test?: `${string}.test.js`
  /** What the known seeds find violated. Any other verdict counts only if the seed passes without the bug. */
  readonly breaks?: `I${number}` | typeof BY_ITSELF
}

/** Not the newest one, so that the known seeds give the same runs after a draw is added. */
export const USUAL_DRAW: Draw = 12
