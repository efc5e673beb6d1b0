import { crc32 } from 'node:zlib'
import { groupId, nodeId, replicaId, utf8, type KeyRange } from '@kvorum/model'
import { createMachine } from '@kvorum/machine'
import { votersOf } from '@kvorum/node'
import { encodeConfig } from '@kvorum/raft'
import { MemoryEngine } from '@kvorum/storage'
import t from 'tap'
import { chooseParts } from '#src/recovery/parts.js'
import { Replica } from '#src/recovery/replica.js'
import { RowWriter } from '#src/snapshot/rowWriter.js'

const voters = (...nodes: number[]): ReturnType<typeof votersOf> =>
  votersOf(nodes.map(node => ({ id: replicaId(node), node: nodeId(BigInt(node)) })))

/** `g-t`; a side that is left out is open. */
function rangeOf(text: string): KeyRange {
  const [start = '', end = ''] = text.split('-')
  return { start: utf8(start), end: end === '' ? null : utf8(end) }
}

function replica(
  node: number,
  group: number,
  keys: string,
  [appliedTerm, applied]: [number, number],
  parent: Replica | null = null,
): Replica {
  const machine = createMachine({ group: groupId(group), range: rangeOf(keys), checksum: crc32 })
  const survivor = {
    directory: `n${node}`,
    node: nodeId(BigInt(node)),
    rows: new RowWriter(new MemoryEngine()),
  }
  const made = new Replica(
    survivor,
    { ...machine, applied, appliedTerm, config: encodeConfig(voters(1, 2, 3)) },
    parent,
  )
  made.hasWholeLog = true
  return made
}

function chosen(map: readonly string[], ...replicas: Replica[]): string[] {
  const shards = map.map((keys, at) => ({
    group: groupId(at + 1),
    range: rangeOf(keys),
    epoch: 1,
    replicas: [],
  }))
  return chooseParts(replicas, shards).map(({ range, replica, hasAllEntries }) => {
    const keys = [range.start, range.end ?? []].map(key => Buffer.from(key).toString()).join('-')
    return `${keys} ${replica?.survivor.directory ?? 'lost'}${hasAllEntries ? ' complete' : ''}`
  })
}

t.test('a later term counts for more than a longer log', async t => {
  t.same(chosen(['-'], replica(1, 1, '-', [2, 90]), replica(2, 1, '-', [3, 50])), ['- n2 complete'])
})

t.test('a shard is not complete if the lost members could decide alone', async t => {
  const [first, second] = [replica(1, 1, '-', [2, 9]), replica(2, 1, '-', [2, 8])]
  t.same(chosen(['-'], first), ['- n1'])
  second.hasWholeLog = false
  t.same(chosen(['-'], first, second), ['- n1'], 'a damaged log proves nothing')
  second.hasWholeLog = true
  first.configs = [...first.configs, voters(1, 3, 4)]
  t.same(chosen(['-'], first, second), ['- n1'], 'in any configuration')
})

t.test('a copy from before the splits fills the gaps around a newer half', async t => {
  const half = replica(2, 2, 'g-t', [2, 5])
  t.same(chosen(['-g', 'g-t', 't-'], replica(1, 1, '-', [2, 90]), half), ['-g n1', 'g-t n2', 't- n1'])
  t.same(chosen(['-g', 'g-t', 't-'], half), ['-g lost', 'g-t n2', 't- lost'])
})

t.test('a split that a better log does not have never happened', async t => {
  const deposed = replica(1, 1, '-g', [2, 9])
  const half = replica(1, 2, 'g-', [1, 1], deposed)
  t.same(chosen(['-'], deposed, half, replica(2, 1, '-', [3, 12])), ['- n2 complete'])
  t.same(chosen(['-'], deposed, half), ['-g n1', 'g- n1'])
})
