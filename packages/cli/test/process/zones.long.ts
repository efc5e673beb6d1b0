import { connect } from '@kvorum/client'
import t from 'tap'
import { Cluster } from './cluster.js'
import { kvorum, succeeds } from './realEtcd.js'
import type { ServerProcess } from './serverProcess.js'
import { until } from './until.js'

t.setTimeout(600_000)

const FLAGS = ['--replicas=3', '--initial-split-keys=g,n,t']
const KEYS = ['a', 'b', 'g', 'm', 'n', 's', 't', 'z']

/** What `/cluster` tells of members and shards. */
interface Told {
  readonly members: readonly { readonly id: string; readonly name: string; readonly zone?: string }[]
  readonly shards: readonly { readonly replicas: readonly string[]; readonly operation: string }[]
  readonly findings: readonly { readonly code: string }[]
}

const told = async ({ plan }: ServerProcess): Promise<Told> =>
  (await (await fetch(`${plan.clientUrl}/cluster`)).json()) as Told

/** In which zones the replicas of each shard are; null: some are on their way. */
async function places(node: ServerProcess): Promise<string[] | null> {
  const { members, shards } = await told(node)
  if (shards.length === 0 || shards.some(({ operation }) => operation !== 'none')) return null
  const zones = new Map(members.map(({ id, zone = '' }) => [id, zone]))
  return shards.map(({ replicas }) =>
    replicas
      .map(id => zones.get(id) ?? '')
      .sort()
      .join(' '),
  )
}

t.test('six members in three zones: each shard is in all of them, and each zone can be lost', async t => {
  const cluster = await Cluster.create(t, { nodes: 6, flags: FLAGS })
  const { nodes } = cluster
  const zones = ['a', 'a', 'b', 'b', 'c', 'c']
  for (const [at, node] of nodes.entries()) node.start({ flags: [`--zone=${zones[at]}`] })
  await cluster.healthy()
  const [first] = nodes as [ServerProcess]
  const isSpread = async (node: ServerProcess): Promise<true | null> => {
    const found = await places(node)
    return found !== null && found.every(place => place === 'a b c') ? true : null
  }
  await until('a replica of each shard in each zone', () => isSpread(first))
  const list = ['member', 'list', `--endpoints=${new URL(first.plan.clientUrl).host}`]
  const listed = await succeeds(t, kvorum(...list), 'kvorum member list')
  t.match(listed, /^[0-9a-f]+, started, n3, .*, false, b$/m)
  t.notOk((await told(first)).findings.some(({ code }) => code === 'shardInOneZone'))

  const client = await connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 })
  for (const key of KEYS) await client.put(key, 'before')
  for (const lost of ['a', 'b', 'c']) {
    const away = nodes.filter((_, at) => zones[at] === lost)
    await Promise.all(away.map(node => node.stop('SIGKILL')))
    for (const key of KEYS) await client.put(key, `without ${lost}`)
    for (const key of KEYS) t.equal((await client.get(key))?.text(), `without ${lost}`)
    const [left] = nodes.filter(node => !away.includes(node)) as [ServerProcess]
    t.equal(
      (await told(left)).members.filter(({ zone }) => zone === lost).length,
      2,
      'its zone is remembered',
    )
    for (const node of away) node.start({ flags: [`--zone=${lost}`] })
    await cluster.healthy()
  }
  await client.close()
  await until('the same places again', () => isSpread(first))
})
