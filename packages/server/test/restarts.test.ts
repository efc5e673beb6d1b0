import { once } from 'node:events'
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import t, { type Test } from 'tap'
import {
  createClusterNode,
  restoreSnapshot,
  SILENT,
  startServer,
  type Logger,
  type RunningServer,
} from '@kvorum/server'
import { database, version } from './etcdDatabase.js'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'
import { putKey } from './memberCalls.js'

/**
 * The --initial-... flags are for the first start. What a data directory knows counts at later ones, unless the flags say
 * that it is the wrong directory.
 */
t.setTimeout(120_000)

const USUAL = ['--listen-client-urls=http://127.0.0.1:0', '--election-timeout=100', '--heartbeat-interval=20']

interface Started {
  readonly server: RunningServer
  /** During the start. */
  readonly warnings: string
  /** Until now. */
  readonly said: () => string
}

const nothing = (): Promise<never> => Promise.reject(new Error('no names here'))

async function start(dataDir: string, ...flags: string[]): Promise<Started> {
  const warnings: string[] = []
  const warn = (fields: object, text: string): void => void warnings.push(`${text} ${JSON.stringify(fields)}`)
  const logger: Logger = { ...SILENT, warn }
  const server = await startServer(configOf(...USUAL, `--data-dir=${dataDir}`, ...flags), {
    createNode: createClusterNode,
    logger,
    fatal: reason => warnings.push(reason),
    graceMs: 10,
    names: { lookUp: nothing, services: nothing, withinMs: 0 },
  })
  const said = (): string => warnings.join('\n')
  return { server, warnings: said(), said }
}

const idsOf = ({ server: { node } }: Started) => ({ cluster: node.cluster, self: node.self })

/** A short run may never write the members to the state store: its first batch is cut before they are applied. */
async function storeMembers(node: RunningServer['node']): Promise<void> {
  await until(() => node.status().agreedVersion !== '', 'the meta group has applied a command')
  const flushes = (): number => node.status().counters['flushes']!
  const before = flushes()
  await putKey(node, 'forces-a-batch', new Uint8Array(0))
  await until(() => flushes() > before, 'the next batch goes to the state store')
}

const COUNTS = /the data directory takes precedence/

t.test('a member that is alone', async t => {
  const dataDir = join(t.testdir(), 'data')
  const port = await freePort()
  const listen = `--listen-peer-urls=http://127.0.0.1:${port}`
  const at = (host: string, name = 'a'): string[] => [
    `--name=${name}`,
    `--initial-advertise-peer-urls=http://${host}:${port}`,
    `--initial-cluster=${name}=http://${host}:${port}`,
  ]
  const first = await start(dataDir, listen, ...at('127.0.0.1'), '--initial-cluster-token=one')
  const ids = idsOf(first)
  await until(() => first.server.node.status().ready, 'the first start')
  await storeMembers(first.server.node)
  await first.server.stop()
  t.notMatch(first.warnings, COUNTS)

  const table: readonly (readonly [what: string, flags: readonly string[], warning: RegExp | null])[] = [
    ['the same', [...at('127.0.0.1'), '--initial-cluster-token=one'], null],
    [
      'no token',
      at('127.0.0.1'),
      /takes precedence \{"token":"one","members":\["a=http:\/\/127\.0\.0\.1:\d+"\]/,
    ],
    ['another token', [...at('127.0.0.1'), '--initial-cluster-token=two'], /"token":"one"/],
    [
      'a member more is listed',
      [...at('127.0.0.1'), `--initial-cluster=a=http://127.0.0.1:${port},b=http://127.0.0.2:${port}`],
      COUNTS,
    ],
    ['it is not listed', [...at('127.0.0.1'), `--initial-cluster=x=http://127.0.0.1:${port}`], COUNTS],
    [
      'another address of its own',
      at('127.0.0.9'),
      /that differ from --initial-advertise-peer-urls: .* member update [0-9a-f]+ --peer-urls/,
    ],
    ['another name', at('127.0.0.1', 'z'), COUNTS],
    ['another name and address, as of a container', at('127.0.0.9', 'z'), /member update/],
    ['the state "existing"', [...at('127.0.0.1'), '--initial-cluster-state=existing'], COUNTS],
    ['shards', [...at('127.0.0.1'), '--initial-split-keys=m'], COUNTS],
    ['replicas', [...at('127.0.0.1'), '--replicas=1'], /--replicas has no effect/],
    ['no --initial-... flag at all', ['--name=a'], COUNTS],
  ]
  for (const [what, flags, warning] of table) {
    const again = await start(dataDir, listen, ...flags)
    t.strictSame(idsOf(again), ids, what)
    await until(() => again.server.node.status().ready, what)
    await again.server.stop()
    if (warning === null) t.notMatch(again.warnings, COUNTS)
    else t.match(again.warnings, warning, what)
  }

  rmSync(join(dataDir, 'store-0', 'founding.json'))
  const without = await start(dataDir, listen, ...at('127.0.0.9', 'z'))
  t.strictSame(idsOf(without), ids, 'the state store knows as much')
  await without.server.stop()
})

t.test('one of several: the directory of another member, or of another cluster, is refused', async t => {
  const dataDir = join(t.testdir(), 'data')
  const listen = `--listen-peer-urls=http://127.0.0.1:${await freePort()}`
  // Nobody listens there; the node dials its peers all the same.
  const urlOf: Record<string, string> = {}
  for (const name of ['a', 'b', 'c', 'd', 'x', 'y', 'new'])
    urlOf[name] = `http://127.0.0.1:${await freePort()}`
  const listed = (...names: string[]): string[] => names.map(name => `${name}=${urlOf[name]}`)
  const as = (name: string, place: string, cluster = listed('a', 'b', 'c')): string[] => [
    `--name=${name}`,
    `--initial-advertise-peer-urls=${urlOf[place]}`,
    `--initial-cluster=${cluster.join()}`,
  ]
  const first = await start(dataDir, listen, ...as('a', 'a'))
  const ids = idsOf(first)
  await first.server.stop()

  for (const [what, flags, sentence] of [
    ['it is b', as('b', 'b'), /belongs to member a \(http:\/\/127\.0\.0\.1:\d+\), but .* those of b \(/],
    ['it is at the address of b, under a new name', as('new', 'b'), /those of b/],
    ['it has the name of b, at a new address', as('b', 'new'), /those of b/],
    [
      'a new member has a copy',
      as('d', 'd', listed('a', 'b', 'c', 'd')),
      /lists beside this one, "d": check --data-dir/,
    ],
    ['another cluster', as('x', 'x', listed('x', 'y')), /of another cluster: .* names none of its members/],
  ] as const)
    await t.rejects(start(dataDir, listen, ...flags), { name: 'StartError', message: sentence }, what)

  for (const [what, flags] of [
    ['a member less', as('a', 'a', listed('a', 'b'))],
    ['a new address', as('a', 'new', [`a=${urlOf['new']}`, ...listed('b', 'c')])],
    ['the machines have exchanged their addresses', as('a', 'b', [`a=${urlOf['b']}`, `b=${urlOf['a']}`])],
    ['the names were changed', as('b', 'a')],
    ['one member more', as('a', 'a', listed('a', 'b', 'c', 'd'))],
  ] as const) {
    const again = await start(dataDir, listen, ...flags)
    t.strictSame(idsOf(again), ids, what)
    t.equal(again.server.node.status().ready, false, 'it still waits for the members it was founded with')
    await again.server.stop()
  }
})

t.test('the directory of a release that computed ids in another way', async t => {
  const dataDir = join(t.testdir(), 'data')
  const peer = `http://127.0.0.1:${await freePort()}`
  const flags = ['--name=a', `--listen-peer-urls=${peer}`, `--initial-cluster=a=${peer}`]
  const first = await start(dataDir, ...flags, '--level=1')
  const ids = idsOf(first)
  t.equal(first.server.node.status().level, 1)
  await until(() => first.server.node.status().ready, 'the first start')
  await first.server.stop()
  rmSync(join(dataDir, 'store-0', 'founding.json'))
  for (const more of [[], ['--initial-cluster-token=other']]) {
    const again = await start(dataDir, ...flags, ...more)
    t.strictSame(idsOf(again), ids)
    await again.server.stop()
  }
  const fresh = await start(`${dataDir}2`, ...flags)
  t.not(fresh.server.node.cluster, ids.cluster)
  t.equal(fresh.server.node.status().level, 2, 'an older release would not find these ids')
  await fresh.server.stop()
})

t.test('a founder finds its place in a cluster that an older release began', async t => {
  const directory = t.testdir()
  const names = ['a', 'b', 'c'] as const
  const urls = await Promise.all(names.map(async () => `http://127.0.0.1:${await freePort()}`))
  const listed = names.map((name, at) => `${name}=${urls[at]}`).join()
  const begin = (at: number, ...flags: string[]): Promise<Started> =>
    start(
      join(directory, names[at]!),
      ...[`--name=${names[at]}`, `--listen-peer-urls=${urls[at]}`, `--initial-cluster=${listed}`],
      ...flags,
    )
  const older = [await begin(0, '--level=1'), await begin(1, '--level=1')]
  const late = await begin(2)
  t.equal(late.server.node.cluster, older[0]!.server.node.cluster)
  await until(() => late.server.node.status().ready, 'all three')

  await late.server.stop()
  rmSync(join(directory, 'c'), { recursive: true })
  const wiped = await begin(2)
  await until(() => wiped.said().includes('was emptied or swapped'), 'the old members to recognise it')
  for (const { server } of [wiped, ...older]) await server.stop()
})

/** As a directory is after a crash before the state store had anything, with neither flags nor record that fit. */
t.test('nothing tells whose directory it is', async t => {
  const directory = t.testdir()
  const dataDir = join(directory, 'data')
  const listen = `--listen-peer-urls=http://127.0.0.1:${await freePort()}`
  const first = await start(dataDir, listen, '--name=a', '--initial-cluster-token=one')
  const copy = join(directory, 'copy')
  cpSync(join(dataDir, 'store-0', 'log'), join(copy, 'store-0', 'log'), { recursive: true })
  const ids = idsOf(first)
  await first.server.stop()
  await t.rejects(start(copy, listen, '--name=a'), {
    message:
      /^The data directory belongs to member [0-9a-f]+ of cluster .* the --initial-\.\.\. flags of its first.*member remove [0-9a-f]+/,
  })
  const again = await start(copy, listen, '--name=a', '--initial-cluster-token=one')
  t.strictSame(idsOf(again), ids)
  await again.server.stop()
})

async function restored(t: Test, dataDir: string, flags: readonly string[]): Promise<void> {
  const file = join(t.testdir(), 'snapshot.db')
  writeFileSync(file, database({ key: [version(2, 1)], meta: [] }))
  const config = configOf(`--data-dir=${dataDir}`, ...flags)
  await restoreSnapshot({ file, config, skipHashCheck: false, bumpRevision: 0 })
}

t.test('a restored directory starts without the token that the restore was given', async t => {
  for (const token of ['mine', 'kvorum-cluster', 'etcd-cluster']) {
    const peer = `http://127.0.0.1:${await freePort()}`
    const flags = ['--name=a', `--listen-peer-urls=${peer}`, `--initial-cluster=a=${peer}`]
    const dataDir = join(t.testdir(), 'data')
    mkdirSync(dataDir)
    await restored(t, dataDir, [...flags, `--initial-cluster-token=${token}`])
    const { server } = await start(dataDir, ...flags)
    await until(() => server.node.status().ready, token)
    t.equal(server.node.status().revision, 2, token)
    await server.stop()
  }
})

/** Passes connections on to `url`, and counts them. */
async function countingRelay(t: Test, url: string): Promise<{ url: string; connections: () => number }> {
  let connections = 0
  const relay = createServer(socket => {
    connections++
    pipeline(socket, connect(Number(new URL(url).port), '127.0.0.1'), socket, () => undefined)
  })
  t.teardown(() => void relay.close())
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${(relay.address() as AddressInfo).port}`, connections: () => connections }
}

t.test('a member that was added, but started as a founder, is told the way out', async t => {
  const directory = t.testdir()
  const [a, b] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`]
  const first = await start(
    join(directory, 'a'),
    '--name=a',
    `--listen-peer-urls=${a}`,
    `--initial-cluster=a=${a}`,
  )
  const relay = await countingRelay(t, a)
  const second = await start(
    join(directory, 'b'),
    '--name=b',
    `--listen-peer-urls=${b}`,
    `--initial-cluster=a=${relay.url},b=${b}`,
  )
  await until(() => second.said().includes('another cluster'), 'the refusal')
  t.match(second.said(), /--initial-cluster-state=existing.*empty data directory/)
  const before = relay.connections()
  await until(() => relay.connections() >= before + 4, 'more attempts')
  t.equal(second.said().match(/belongs to another cluster/g)!.length, 1, 'not once for each attempt')
  await Promise.all([first.server.stop(), second.server.stop()])
})

t.test('a peer URL that leads to the wrong member is logged once', async t => {
  const directory = t.testdir()
  const urls = { a: `http://127.0.0.1:${await freePort()}`, b: `http://127.0.0.1:${await freePort()}` }
  const relay = await countingRelay(t, urls.b)
  const cluster = `--initial-cluster=a=${urls.a},b=${urls.b},c=${relay.url}`
  const member = (name: 'a' | 'b'): Promise<Started> =>
    start(join(directory, name), `--name=${name}`, `--listen-peer-urls=${urls[name]}`, cluster)
  const members = [await member('b'), await member('a')]
  const warnings = (): number => members[1]!.said().match(/as an unknown member/g)?.length ?? 0
  await until(() => warnings() > 0, 'the refusal')
  const before = relay.connections()
  await until(() => relay.connections() >= before + 6, 'more attempts')
  t.equal(warnings(), 1)
  await Promise.all(members.map(({ server }) => server.stop()))
})
