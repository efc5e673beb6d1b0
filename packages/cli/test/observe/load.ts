import type { Test } from 'tap'
import type { KvorumClient } from '@kvorum/client'
import { pause } from '../process/until.js'

const WRITERS = 8

/** Writes until it is told to stop; failures are what these tests are about. `paceMs`: between two rounds of writes. */
export function load(t: Test, db: KvorumClient, bytes: number, paceMs = 0): () => void {
  let isOver = false
  const value = 'v'.repeat(bytes)
  const writing = (async () => {
    for (let at = 0; !isOver; at++) {
      await Promise.all(
        Array.from({ length: WRITERS }, (_, writer) => db.put(`${writer}/${at}`, value)),
      ).catch(() => undefined)
      if (paceMs > 0) await pause(paceMs)
    }
  })()
  const stop = (): void => void (isOver = true)
  t.teardown(() => {
    stop()
    return writing
  })
  return stop
}
