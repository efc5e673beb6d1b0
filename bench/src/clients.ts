import { parseArgs } from 'node:util'
import { ClientProcess } from './clients/clientProcess.js'
import { keyOf, LIBRARIES, type LibraryName } from './clients/library.js'
import type { Load } from './clients/program.js'
import { COLUMNS, type Turn } from './clients/turns.js'
import { isInstalled, type Cluster, type System } from './cluster.js'
import { Clusters } from './clusters.js'
import { useEtcd } from './etcd.js'
import { machineLine, versionOf } from './machine.js'
import { cpuSeconds } from './processes.js'
import { figure, markdownTable } from './table.js'

/**
 * What one Node process gets done with a client library: kvorum's on kvorum, and npm etcd3 on etcd. Each library has a process
 * of its own, and they take turns, so that what disturbs the machine disturbs all.
 */

const USAGE = `npm run bench:client -- [options]
  --etcd PATH         the etcd to compare with, or its folder; by default the first one on the PATH
  --loads LIST        put:256,read:256,put:1,read:1; put:256:bursts starts the calls together, with rests in between
  --libraries LIST    kvorum, plain (no session), alone (no pipelining), etcd3; the first is compared with the rest (all)
  --nodes N           of each cluster (3)
  --shards N          of kvorum's cluster, up to 100 (1)
  --rounds N          turns of each load with each library (3)
  --seconds N         measured part of one turn (4)
  --warmup N          seconds before it (2)`

const option = (value: string) => ({ type: 'string', default: value }) as const
const { values } = parseArgs({
  options: {
    etcd: { type: 'string' },
    loads: option('put:256,read:256,put:1,read:1'),
    libraries: option(Object.keys(LIBRARIES).join()),
    nodes: option('3'),
    shards: option('1'),
    rounds: option('3'),
    seconds: option('4'),
    warmup: option('2'),
    help: { type: 'boolean', default: false },
  },
})

const KEYS = 10_000

interface Side {
  readonly name: LibraryName
  readonly cluster: Cluster
  readonly client: ClientProcess
  readonly turns: Map<string, Turn[]>
}

async function main(): Promise<void> {
  if (values.etcd !== undefined) useEtcd(values.etcd)
  const loads = values.loads.split(',')
  const clusters = new Clusters()
  const sides = await openSides(clusters)
  try {
    for (let round = 0; round < Number(values.rounds); round++) {
      // The first one on a cluster finds it cold.
      const order = round % 2 === 0 ? sides : sides.toReversed()
      for (const load of loads) for (const side of order) await takeTurn(side, load)
    }
    process.stdout.write(`${report(sides, loads)}\n`)
  } finally {
    for (const { client } of sides) client.close()
    await clusters.closeAll()
  }
}

async function openSides(clusters: Clusters): Promise<Side[]> {
  const running = new Map<System, Cluster>()
  const sides: Side[] = []
  for (const name of values.libraries.split(',').map(libraryNamed)) {
    const { system } = LIBRARIES[name]
    if (!isInstalled(system)) continue
    const cluster =
      running.get(system) ??
      (await clusters.start({ system, nodes: Number(values.nodes), flags: flagsOf(system) }))
    running.set(system, cluster)
    const endpoints = Array.from({ length: cluster.size }, (_, at) => `http://127.0.0.1:${cluster.port(at)}`)
    sides.push({ name, cluster, client: await ClientProcess.start(name, endpoints), turns: new Map() })
  }
  return sides
}

function libraryNamed(name: string): LibraryName {
  if (Object.hasOwn(LIBRARIES, name)) return name as LibraryName
  throw new Error(`--libraries: '${name}' is not one of ${Object.keys(LIBRARIES).join(', ')}`)
}

function flagsOf(system: System): string[] {
  const shards = Number(values.shards)
  if (!Number.isInteger(shards) || shards < 1 || shards > 100) throw new Error('--shards must be 1 to 100')
  if (system !== 'ours' || shards === 1) return []
  const keys = Array.from({ length: KEYS }, (_, at) => keyOf(at)).sort()
  const starts = Array.from({ length: shards - 1 }, (_, at) => keys[Math.floor(((at + 1) * KEYS) / shards)])
  return [`--initial-split-keys=${starts.join()}`]
}

async function takeTurn({ name, cluster, client, turns }: Side, load: string): Promise<void> {
  const busy = (): number => cluster.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0)
  await client.carryOut(loadOf(load, values.warmup))
  const before = busy()
  const outcome = await client.carryOut(loadOf(load, values.seconds))
  const nodesCpuMicros = ((busy() - before) * 1e6) / outcome.calls
  turns.set(load, [...(turns.get(load) ?? []), { ...outcome, nodesCpuMicros }])
  process.stderr.write(
    `${load}, ${name}: ${figure(outcome.calls / outcome.seconds)}/s, failed ${outcome.failed}\n`,
  )
}

function loadOf(text: string, seconds: string): Load {
  const [, request, inFlight, bursts] = /^(put|read):([1-9]\d*)(:bursts)?$/.exec(text) ?? []
  if (request === undefined) throw new Error(`--loads: '${text}' is not a load; write for example put:256`)
  return {
    request: request as Load['request'],
    inFlight: Number(inFlight),
    inBursts: bursts !== undefined,
    measureMs: Number(seconds) * 1000,
    keys: KEYS,
    valueBytes: 256,
  }
}

function report(sides: readonly Side[], loads: readonly string[]): string {
  const of = (side: Side, load: string): number[] =>
    COLUMNS.map(([, read]) => read(side.turns.get(load) ?? []))
  const head = COLUMNS.map(([title]) => title)
  const rows = loads.flatMap(load =>
    sides.map(side => [load, LIBRARIES[side.name].title, ...of(side, load).map(figure)]),
  )
  const [first, ...others] = sides
  const ratios = loads.flatMap(load =>
    others.map(other => [
      load,
      LIBRARIES[other.name].title,
      ...of(first!, load).map((value, at) => figure(value / of(other, load)[at]!)),
    ]),
  )
  const systems = [...new Set(sides.map(({ name }) => LIBRARIES[name].system))].map(versionOf)
  return [
    `${machineLine()}. ${systems.join(' and ')}; nodes of each: ${values.nodes}; shards: ${values.shards}.`,
    markdownTable(['load', 'client', ...head], rows),
    `${LIBRARIES[first!.name].title} divided by`,
    markdownTable(['load', 'client', ...head], ratios),
  ].join('\n\n')
}

if (values.help) process.stdout.write(`${USAGE}\n`)
else await main()
