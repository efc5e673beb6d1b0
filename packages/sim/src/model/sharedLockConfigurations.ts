import { configuration, type Configuration, type Plan } from './configuration.js'
import { END_LEASE_OVER, split, transaction } from './plans.js'

const SHARED: Plan = { sharedLocks: true, mustFinish: true }
const READERS: Plan = {
  ...SHARED,
  transactions: [transaction(['a'], ['y']), transaction(['c'], ['y'])],
  prompt: ['oracle', 'leaders'],
}

export const SHARED_LOCKS = {
  'two readers and a write': { ...READERS, writes: ['y'] },
  'two readers and a split': { ...READERS, splits: [split('y', 2)] },
  'each writes what the other reads': {
    ...SHARED,
    transactions: [transaction(['a'], ['x']), transaction(['x'], ['a'])],
  },
  'a reader and a writer': { ...SHARED, transactions: [transaction(['a'], ['x']), transaction(['c', 'x'])] },
  'a reader, and the lease of its key ends': {
    ...SHARED,
    attached: ['x'],
    transactions: [transaction(['a'], ['x']), END_LEASE_OVER],
  },
} as const satisfies Record<string, Plan>

export const SHARED_LOCK_CONFIGURATIONS: readonly Configuration[] = Object.entries(SHARED_LOCKS).map(
  ([name, plan]) => configuration(`shared locks: ${name}`, plan),
)
