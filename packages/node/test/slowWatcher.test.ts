import t from 'tap'
import { watchResponseBytes } from '@kvorum/model'
import { MiniCluster } from './miniCluster.js'
import { leader, put } from './requests.js'
import { seen, watch } from './watching.js'

const WRITES = 600
const QUEUE_BYTES = 40_000

t.test('the history is not read again for every response that a slow client takes', async t => {
  const limits = { watchQueueBytesMax: QUEUE_BYTES, recentEventsBytesMax: 1, pageBytesMax: 4_000 }
  const node = leader(new MiniCluster({ nodes: 1, limits }))
  const { cluster } = node
  const calls = Array.from({ length: WRITES }, (_, at) => node.request(put('key', `${at}`)))
  cluster.until(() => calls.every(call => node.results.has(call)))
  cluster.run(1_000)
  node.rowsScanned.clear()
  watch(node, 1, { startRevision: 1 })
  cluster.run(100)
  const stream = node.state.hub.streams.get(1)!
  let most = 0
  for (let taken = 0; taken < node.watched.length; taken++) {
    node.put({ kind: 'watchConsumed', stream: 1, bytes: watchResponseBytes(node.watched[taken]!) })
    cluster.run(5)
    most = Math.max(most, stream.queuedBytes)
  }
  t.same(
    seen(node, 1),
    calls.map((_, at) => `${at + 2} key=${at}`),
  )
  t.ok(most < QUEUE_BYTES + 200, 'the queue keeps its bound')
  const rows = [...node.rowsScanned.values()].reduce((sum, count) => sum + count, 0)
  t.ok(rows < 4 * WRITES, `${rows} rows read of a history of ${WRITES}`)
})
