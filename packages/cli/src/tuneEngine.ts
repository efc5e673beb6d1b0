import { availableParallelism } from 'node:os'
import { setFlagsFromString } from 'node:v8'

/** Sets V8 up for a process that only serves. Call it when the server has started: loading is better off without. */
export function tuneEngine(): void {
  // What waits a moment for the disk outlives V8's young generation; by default the old one may grow to four times what is
  // live before such garbage is looked for.
  setFlagsFromString('--heap-growing-percent=200')
  // After some quiet seconds V8 would forget code that it has compiled, and the first requests of the next load would pay for it.
  setFlagsFromString('--no-flush-bytecode')
  // Requests wait long enough for V8 to start making them in the old generation, where dead ones keep young objects alive.
  setFlagsFromString('--no-allocation-site-pretenuring')
  // With so few cores, the threads that would help to collect young objects have none, and the collection waits for them.
  if (availableParallelism() <= 2) setFlagsFromString('--no-parallel-scavenge')
  // Only the V8 of Node.js 20 has the flag for this.
  if (process.versions.node.startsWith('20.')) optimiseEverSooner(FIRST_BUDGET)
}

/** How many bytes of bytecode a function runs before V8 considers optimising it. V8's own budget is about half of the first. */
const FIRST_BUDGET = 128_000
const LAST_BUDGET = 2_000
const HALVED_EVERY_MS = 8_000

/**
 * A request passes through hundreds of short functions, each once, so by default they take tens of thousands of requests to be
 * optimised. But optimising all of them at once takes the CPU from the requests, so the hottest go first.
 */
function optimiseEverSooner(budget: number): void {
  setFlagsFromString(`--interrupt-budget=${budget}`)
  if (budget > LAST_BUDGET) setTimeout(() => optimiseEverSooner(budget / 2), HALVED_EVERY_MS).unref()
}
