import type { ProfileName } from '../plan/profileNames.js'
import type { Draw } from '../plan/swarm.js'

/** Runs that once found something. They are replayed for ever, although a changed draw may make others of them. */
export interface RegressSeed {
  readonly seed: number
  readonly profile: ProfileName
  /** What could be drawn when it was found. */
  readonly draw: Draw
  readonly found: string
}
