import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline/promises'
import { connect, type KvorumClient } from '@kvorum/client'
import { LevelEngine } from '@kvorum/storage'
import t, { type Test } from 'tap'
import { Cluster } from '../process/cluster.js'
import { damage, segmentOf, stateFiles, stateOf } from '../process/damaging.js'
import { kvorum } from '../process/realEtcd.js'
import { restoreSettings } from '../process/restoreSettings.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds, pause } from '../process/until.js'

/**
 * A file of each kind is damaged and repaired, and then a backup goes back to a time that you choose. Prints what was done, what
 * the member said of it, and what an operator would type.
 */

t.setTimeout(900_000)

const KEYS = 400
const VALUE = 'abcdefgh'.repeat(40)

const say = (text: string): void => {
  process.stdout.write(`${text}\n`)
}

/** Types the command and shows what it prints. */
async function type(...argv: string[]): Promise<string> {
  say(`$ kvorum ${argv.join(' ')}`)
  const { stdout, stderr } = await kvorum(...argv)
  say(`${stderr}${stdout}`.trimEnd())
  return stdout
}

const keysAt = async (node: ServerProcess): Promise<number> => {
  const { stdout } = await kvorum(
    ...['get', 'key', '--prefix', '--keys-only', '--consistency=s', `--endpoints=${node.plan.clientUrl}`],
  )
  return stdout.match(/^key /gm)?.length ?? 0
}

interface Damage {
  readonly what: string
  readonly harm: (node: ServerProcess) => void | Promise<void>
  /** What the member says when it is well again. */
  readonly until: RegExp
}

const EVERYTHING_REPAIRED = /All replicas are repaired/

const STARTS_OVER = /joins as a new one/

/** As bit rot would, where the result still looks like a role. */
async function widenRole(node: ServerProcess): Promise<void> {
  const engine = await LevelEngine.open(stateOf(node))
  const key = Buffer.from('MRreader')
  const value = Buffer.from((await engine.fetch({ gets: [key], scans: [] })).values[0]!)
  value.write('z', value.lastIndexOf('public0'))
  await engine.batch([{ key, value }], { sync: true })
  await engine.close()
}

const KINDS: readonly Damage[] = [
  {
    what: 'the list of files of the state store (MANIFEST)',
    harm: node => stateFiles(node, /^MANIFEST/).forEach(file => damage(file, 0, Infinity, 1)),
    until: EVERYTHING_REPAIRED,
  },
  {
    what: 'the name of that list (CURRENT)',
    harm: node => stateFiles(node, /^CURRENT$/).forEach(file => damage(file, 0, Infinity, 1)),
    until: EVERYTHING_REPAIRED,
  },
  {
    what: "the state store's own log (*.log). This looks like a power failure, and the writes are applied again",
    harm: node => stateFiles(node, /\.log$/).forEach(file => damage(file, 0, Infinity, 7)),
    until: /Leader elected/,
  },
  { what: 'one byte of the permissions of a role', harm: widenRole, until: EVERYTHING_REPAIRED },
  {
    what: 'one byte in each table of the state store (*.ldb)',
    harm: node => stateFiles(node, /\.ldb$/).forEach(file => damage(file, 20, 21, 1)),
    until: EVERYTHING_REPAIRED,
  },
  {
    what: 'an entry in the write-ahead log (*.wal)',
    harm: node => {
      const at = readFileSync(segmentOf(node)).indexOf(VALUE, 30_000)
      damage(segmentOf(node), at, at + 1, 1)
    },
    until: /already applied, so nothing is lost/,
  },
  {
    what: 'a long stretch of the write-ahead log, with votes in it',
    harm: node => damage(segmentOf(node), 200, 20_000, 1),
    until: STARTS_OVER,
  },
  {
    what: 'everything: the disk is new',
    harm: node => rmSync(node.plan.dataDir, { recursive: true }),
    until: /Snapshot installed/,
  },
]

async function repaired(t: Test, node: ServerProcess, { what, harm, until }: Damage): Promise<void> {
  say(`\n# On ${node.plan.name}, this is damaged: ${what}`)
  // What a start finds in the store's own log it writes into tables.
  await node.stop('SIGTERM')
  node.start()
  await node.healthy()
  await node.stop('SIGTERM')
  await harm(node)
  await type('check', `--data-dir=${node.plan.dataDir}`)
  const from = node.log.length
  node.start()
  await node.healthy()
  await holds('a read to find it', async () => (await keysAt(node)) === KEYS)
  await node.logged(until, from)
  await node.healthy()
  for (const line of node.log.slice(from).split('\n')) {
    const { level, msg } = (line.startsWith('{') ? JSON.parse(line) : {}) as { level?: string; msg?: string }
    if (level === 'warn' || level === 'error' || (msg !== undefined && /repair/i.test(msg)))
      say(`${node.plan.name}: ${msg}`)
  }
  t.equal(await keysAt(node), KEYS)
  say(`${node.plan.name} has all ${KEYS} keys again.`)
}

/** Whoever sits at a terminal chooses; otherwise it is the middle. */
async function chosenTime(from: Date, to: Date): Promise<string> {
  const clock = (time: Date): string => time.toTimeString().slice(0, 8)
  const middle = clock(new Date((from.getTime() + to.getTime()) / 2))
  if (!process.stdin.isTTY) return middle
  const lines = createInterface({ input: process.stdin, output: process.stdout })
  const asked = await lines.question(`Which time between ${clock(from)} and ${clock(to)}? [${middle}] `)
  lines.close()
  return asked.trim() === '' ? middle : asked
}

async function backInTime(t: Test, cluster: Cluster, client: KvorumClient): Promise<void> {
  say(
    '\n# For twelve seconds the key "clock" is set to the time. A backup is made over three directories; one is lost.',
  )
  const paths = ['disk1', 'disk2', 'disk3'].map(name => join(cluster.directory, name))
  const from = new Date()
  for (let second = 0; second < 12; second++) {
    await client.put('clock', new Date().toTimeString().slice(0, 8))
    await pause(1_000)
  }
  await type('backup', ...paths, '--parity=1', `--endpoints=${cluster.endpoints.join()}`)
  const left = paths.slice(1)
  const at = await chosenTime(from, new Date())
  const fresh = await Cluster.create(t, { nodes: 1 })
  const [node] = fresh.nodes
  await type('backup', 'restore', ...left, '--at', at, ...restoreSettings(node!))
  node!.start()
  await fresh.healthy()
  const found = await type('get', 'clock', '--print-value-only', `--endpoints=${node!.plan.clientUrl}`)
  t.ok(found.trim() <= at, `${found.trim()} is the newest time that was written by ${at}`)
}

t.test('damage and repair, shown', async t => {
  const cluster = await Cluster.start(t, { flags: ['--auto-replace'] })
  const client = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => client.close())
  await Promise.all(Array.from({ length: KEYS }, (_, i) => client.put(`key ${i}`, VALUE)))
  const endpoints = `--endpoints=${cluster.endpoints.join()}`
  await kvorum('role', 'add', 'reader', endpoints)
  await kvorum('role', 'grant-permission', 'reader', '--prefix', 'read', 'public/', endpoints)
  await client.put('behind', 'all of them')
  // In turn: a member that needs a fourth repair in one day takes its disk for broken.
  for (const [at, kind] of KINDS.entries()) await repaired(t, cluster.nodes[at % cluster.nodes.length]!, kind)
  t.match(await type('check', endpoints), /intact and the same/)
  await backInTime(t, cluster, client)
})
