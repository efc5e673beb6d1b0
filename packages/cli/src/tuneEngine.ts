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
  // Only the V8 of Node.js 20 has the flag for this.
  if (process.versions.node.startsWith('20.')) optimiseSooner()
}

/** For so long after a start most code is new to V8, and compiling all of it at once would take the CPU from requests. */
const WARM_UP_MS = 30_000

/** A request passes hundreds of short functions, each once. By default they take tens of thousands of requests to be optimised. */
function optimiseSooner(): void {
  setFlagsFromString('--interrupt-budget=12000')
  setTimeout(() => setFlagsFromString('--interrupt-budget=2000'), WARM_UP_MS).unref()
}
