import t from 'tap'
import { watchResponseBytes } from '@kvorum/model'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put } from './requests.js'
import { seen, told, watch } from './watching.js'

/** The watch streams of a node share one budget for responses that their clients have not taken. */

const QUEUE_BYTES = 20_000
const BACKLOG_BYTES = 50_000
const RESPONSE_BYTES_MAX = 140
const STALLED = Array.from({ length: 40 }, (_, at) => at + 1)
const READER = 100
const EVENTS = Array.from({ length: 200 }, (_, at) => `${at + 2} key=${at}`)

/** No client has taken anything. */
function stalled(): MiniNode {
  const limits = { watchQueueBytesMax: QUEUE_BYTES, watchBacklogBytesMax: BACKLOG_BYTES }
  const node = leader(new MiniCluster({ nodes: 1, limits }))
  for (const id of STALLED) watch(node, id)
  EVENTS.forEach((_, at) => node.cluster.ask(node, put('key', `${at}`)))
  return node
}

const bytesSent = (node: MiniNode, ids: readonly number[]): number =>
  ids.flatMap(id => told(node, id)).reduce((sum, response) => sum + watchResponseBytes(response), 0)

function readAll(node: MiniNode, stream: number): string[] {
  node.cluster.run(10)
  for (let taken = 0; taken < bytesSent(node, [stream]);) {
    const sent = bytesSent(node, [stream])
    node.put({ kind: 'watchConsumed', stream, bytes: sent - taken })
    taken = sent
    node.cluster.run(10)
  }
  return seen(node, stream)
}

t.test('clients that stall together get no more than the budget, and miss nothing', async t => {
  const node = stalled()
  t.ok(bytesSent(node, STALLED) <= BACKLOG_BYTES + STALLED.length * RESPONSE_BYTES_MAX)
  t.strictSame(readAll(node, 1), EVENTS)
})

t.test('a client that reads gets everything while others have used up the budget', async t => {
  const node = stalled()
  for (const id of STALLED) watch(node, STALLED.length + id, { startRevision: 1 })
  node.cluster.until(() => node.state.hub.queuedBytes > BACKLOG_BYTES)
  watch(node, READER, { startRevision: 1 })
  t.strictSame(readAll(node, READER), EVENTS)
})

t.test('closed streams give their share back', async t => {
  const node = stalled()
  for (const stream of STALLED) node.put({ kind: 'watchClose', stream })
  watch(node, READER, { startRevision: 1 })
  node.cluster.run(100)
  t.ok(bytesSent(node, [READER]) >= QUEUE_BYTES)
})
