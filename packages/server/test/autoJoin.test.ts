import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { REFUSAL_SENTENCES } from '@kvorum/node'
import { encodeMetaCommand } from '@kvorum/placement'
import { createClusterNode, SILENT, startServer, type RunningServer, type ServerParts } from '@kvorum/server'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'

/** Servers that start with an empty directory at a time when the cluster cannot let them in. */
t.setTimeout(120_000)

const USUAL = ['--listen-client-urls=http://127.0.0.1:0', '--election-timeout=200', '--heartbeat-interval=20']

const DEAF = { send: () => {}, queuedBytes: () => 0, setPeers: () => {}, close: async () => {} }

const isReady = ({ node }: RunningServer): boolean => node.status().ready

/** Places for the servers a to d. */
async function site(t: Test) {
  const started: RunningServer[] = []
  t.teardown(() => Promise.all(started.map(server => server.stop())))
  const root = t.testdir()
  const urls = new Map<string, string>()
  for (const name of 'abcd') urls.set(name, `http://127.0.0.1:${await freePort()}`)
  const start = async (
    name: string,
    listed: readonly string[],
    flags: readonly string[] = [],
    parts: Partial<ServerParts> = {},
  ): Promise<RunningServer> => {
    const config = configOf(
      ...USUAL,
      `--name=${name}`,
      `--data-dir=${join(root, name)}`,
      `--listen-peer-urls=${urls.get(name)}`,
      `--initial-cluster=${listed.map(each => `${each}=${urls.get(each)}`).join()}`,
      ...flags,
    )
    const usual = { createNode: createClusterNode, logger: SILENT, graceMs: 10 }
    const server = await startServer(config, { fatal: reason => t.fail(reason), ...usual, ...parts })
    started.push(server)
    return server
  }
  return { start, wipe: (name: string) => rmSync(join(root, name), { recursive: true }) }
}

const FOUNDERS = ['a', 'b', 'c']

t.test('a replaced founder that finds nobody at its start replaces itself later', async t => {
  const { start, wipe } = await site(t)
  const endings: string[] = []
  const parts = {
    fatal: (reason: string) => void endings.push(reason),
    again: () => void endings.push('again'),
  }
  const founders = await Promise.all(FOUNDERS.map(name => start(name, FOUNDERS, ['--auto-replace'], parts)))
  const [a, b, c] = founders as [RunningServer, RunningServer, RunningServer]
  await until(() => founders.every(isReady), 'the founders')
  const command = encodeMetaCommand({ kind: 'removeMember', node: c.node.self, strict: false })
  t.match(await a.node.request({ kind: 'meta', command }), { ok: true })
  await until(() => endings.length > 0, 'the removed member to end')
  t.equal(endings[0], REFUSAL_SENTENCES.removedMember, 'one that took part stays removed')
  await c.stop()
  await until(() => [a, b].every(({ node }) => node.status().peers.length === 1), 'the others to let it go')

  endings.length = 0
  wipe('c')
  // It begins as a founder, as it does with --auto-replace when nobody lets it join for five seconds.
  const hearsNothing: ServerParts['createNode'] = setup =>
    createClusterNode({ ...setup, transport: async () => DEAF })
  await (await start('c', FOUNDERS, [], { createNode: hearsNothing })).stop()
  const early = await start('c', FOUNDERS, ['--auto-replace'], parts)
  await until(() => endings.length > 0, 'the refusal')
  t.equal(endings[0], 'again')
  await early.stop()
  const again = await start('c', FOUNDERS, ['--auto-replace'])
  await until(() => isReady(again), 'the new member')
  t.not(again.node.self, c.node.self)
})

t.test('a listed server that has to wait for a running cluster does not found another', async t => {
  const { start } = await site(t)
  const founders = await Promise.all(FOUNDERS.map(name => start(name, FOUNDERS, ['--auto-join'])))
  const [a, , c] = founders as [RunningServer, RunningServer, RunningServer]
  await until(() => founders.every(isReady), 'the founders')
  await c.stop()

  // Nobody is added while c is down. The line comes once for each search, and the first search is the short one.
  let searches = 0
  const info = (_: object, text: string): void =>
    void (searches += Number(text.startsWith('waiting for a member')))
  let hasStarted = false
  const starting = start('d', ['a', 'b', 'd'], ['--auto-join'], { logger: { ...SILENT, info } })
  void starting.then(() => (hasStarted = true))
  await until(() => hasStarted || searches > 1, 'the end of the first search')
  await start('c', FOUNDERS, ['--auto-join'])
  t.equal((await starting).node.cluster, a.node.cluster)
})

t.test('a server that gives up waiting does not claim that nobody has answered', async t => {
  const { start } = await site(t)
  const now = performance.now.bind(performance)
  let skippedMs = 0
  t.capture(performance, 'now', () => now() + skippedMs)
  const logger = { ...SILENT, info: () => void (skippedMs += 60_000) }
  await t.rejects(start('d', FOUNDERS, ['--auto-replace'], { logger }), {
    message: /has not let this server join.*while a voting member is down.*--dead-node-after/,
  })
})
