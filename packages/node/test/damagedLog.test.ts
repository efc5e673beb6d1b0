import t from 'tap'
import { MiniCluster, type MiniNode } from './miniCluster.js'
import { leader, put, reply } from './requests.js'
import { leadWith } from './threeShards.js'

function damageNextRead(node: MiniNode): void {
  const deliver = node.put.bind(node)
  node.put = (input, delay) => {
    if (input.kind !== 'logRead' || input.group !== 1) return deliver(input, delay)
    node.put = deliver
    deliver({ kind: 'logDamaged', group: input.group, problem: 'an entry fails its checksum' }, delay)
  }
}

void t.test('a replica that was repaired after a damaged read of its log reads the log again', async t => {
  const cluster = new MiniCluster({ limits: { raftCacheBytesMax: 2_000 } })
  const damaged = leader(cluster)
  const [behind, third] = cluster.nodes.filter(node => node !== damaged) as [MiniNode, MiniNode]
  const fallBehind = (): void => {
    behind.kill()
    for (let count = 0; count < 20; count++) reply(cluster.ask(damaged, put('k', 'v'.repeat(500))))
    behind.restart()
  }
  fallBehind()
  damageNextRead(damaged)
  cluster.until(() => damaged.notes.includes('Snapshot installed'))
  cluster.run(1_000)
  for (const group of [0, 1]) leadWith(damaged, group)
  fallBehind()
  third.kill()
  t.match(cluster.ask(damaged, put('k', 'last')), { ok: true })
})
