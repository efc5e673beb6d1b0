import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect } from 'node:http2'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { startNode } from '@kvorum/embed'

t.setTimeout(120_000)

const LISTENING = { 'listen-client-urls': 'http://127.0.0.1:0' }

/** The warnings about too many listeners that Node.js prints during the test. */
function listenerWarnings(t: Test): readonly string[] {
  const heard: string[] = []
  const hear = ({ name, message }: Error): void => {
    if (name === 'MaxListenersExceededWarning') heard.push(message)
  }
  process.on('warning', hear)
  t.teardown(() => void process.off('warning', hear))
  return heard
}

t.test('many renewals on one stream do not make Node.js warn of a leak', async t => {
  const warnings = listenerWarnings(t)
  await using node = await startNode({ flags: LISTENING })
  const { id } = await node.db.lease(60)
  const body = `{"ID":"${id}"}\n`.repeat(30)
  const answer = await fetch(`http://${node.addresses[0]}/v3/lease/keepalive`, { method: 'POST', body })
  t.equal((await answer.text()).match(/"TTL":"60"/g)?.length, 30)
  t.strictSame(warnings, [])
})

t.test('many locks at a time do not make Node.js warn of a leak', async t => {
  const warnings = listenerWarnings(t)
  await using node = await startNode({ flags: LISTENING })
  // On one connection, the requests arrive together.
  const session = connect(`http://${node.addresses[0]}`)
  const lock = async (name: string): Promise<unknown> => {
    const stream = session.request({ ':method': 'POST', ':path': '/v3/lock/lock' }).resume()
    stream.end(JSON.stringify({ name: btoa(name) }))
    const [headers] = (await once(stream, 'response')) as [Record<string, unknown>]
    return headers[':status']
  }
  const statuses = await Promise.all(Array.from({ length: 30 }, (_, at) => lock(`lock-${at}`)))
  session.destroy()
  t.strictSame(new Set(statuses), new Set([200]))
  t.strictSame(warnings, [])
})

/** The URL of a port that accepts connections and closes them. */
async function unusedUrl(t: Test): Promise<string> {
  const server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('the metrics of a member go away when it is removed', async t => {
  const peerFlags = {
    'listen-peer-urls': 'http://127.0.0.1:0',
    'initial-advertise-peer-urls': await unusedUrl(t),
  }
  await using node = await startNode({ flags: { ...LISTENING, ...peerFlags } })
  const { id } = await node.db.addMember([await unusedUrl(t)], { learner: true })
  const isListed = async (): Promise<boolean> => {
    const metrics = await (await fetch(`http://${node.addresses[0]}/metrics`)).text()
    return metrics.includes(`To="${id.toString(16)}"`)
  }
  while (!(await isListed())) await nextTurn()
  await node.db.removeMember(id)
  const giveUp = AbortSignal.timeout(30_000)
  while ((await isListed()) && !giveUp.aborted) await nextTurn()
  t.equal(await isListed(), false)
})

t.test('starts that fail leave no files open', { skip: process.platform !== 'linux' }, async t => {
  const folder = t.testdir()
  const flags = { 'listen-peer-urls': await unusedUrl(t), 'audit-log': join(folder, 'audit.log') }
  const failToStart = async (): Promise<number> => {
    await t.rejects(startNode({ dataDir: join(folder, 'data'), flags }), { message: /in use/ })
    return readdirSync('/proc/self/fd').length
  }
  const before = await failToStart()
  for (let attempt = 0; attempt < 10; attempt++) await failToStart()
  const after = await failToStart()
  t.ok(after <= before, `${before} descriptors before, ${after} after`)
})
