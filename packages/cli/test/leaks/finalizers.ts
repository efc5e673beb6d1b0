import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

/** Finalizers run some time after a collection. Until then their records, such as those of `fetch`, look like a leak. */
export async function runFinalizers(): Promise<void> {
  // The second collection queues its finalizer behind all those of the first.
  await collectAndWait()
  await collectAndWait()
}

const registry = new FinalizationRegistry<() => void>(resolve => resolve())

function collectAndWait(): Promise<void> {
  const finalized = new Promise<void>(resolve => registry.register({}, resolve))
  collect()
  return finalized
}
