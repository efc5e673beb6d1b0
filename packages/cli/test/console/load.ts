import { connect } from '@kvorum/client'
import type { Test } from 'tap'
import type { Cluster } from '../process/cluster.js'

/** Writes and reads until the test ends, so that there is something to see. */
export async function load(t: Test, cluster: Cluster): Promise<void> {
  const db = await connect({ endpoints: cluster.endpoints })
  let isOver = false
  const working = (async () => {
    for (let at = 0; !isOver; at++) {
      const key = `orders/${at % 500}`
      await Promise.all([db.put(key, `{"number":${at}}`), db.get(key), db.get(key)]).catch(() => undefined)
    }
  })()
  t.teardown(async () => {
    isOver = true
    await working
    await db.close()
  })
}
