import { ALL_KEYS, type NodeId } from '@kvorum/model'
import type { NodeState } from '@kvorum/node'
import t from 'tap'
import { Copies } from '#src/invariants/copies.js'

const id = (member: number): NodeId => BigInt(member) as NodeId

/** As much of a member as the check reads: it has all keys, in a shard with these voters. */
function holding(member: number, voters: readonly number[]): NodeState {
  const config = { voters }
  const raft = { config, configs: [{ index: 0, config }], commit: 0 }
  const group = { range: ALL_KEYS, machine: { shard: { range: ALL_KEYS } }, raft }
  const options = { self: id(member), name: `n${member}` }
  return { options, dormant: { search: 'done' }, groups: new Map([[1, group]]) } as unknown as NodeState
}

function twoCopies(): Copies {
  const copies = new Copies()
  for (const member of [1, 2]) copies.look(holding(member, [1, 2]))
  return copies
}

t.test('the holder of the second copy may not leave a shard that has two voters', async t => {
  t.throws(() => twoCopies().dismissed(id(1)), /I68/)
})

t.test('a removed member that is started again holds no copy', async t => {
  const copies = twoCopies()
  copies.look(holding(2, [2]))
  copies.dismissed(id(1))
  copies.look(holding(1, [1, 2]))
  copies.look(holding(2, [2, 3]))
  t.doesNotThrow(() => copies.dismissed(id(1)), 'it gives up nothing when it stops again')
  copies.look(holding(1, [1, 2]))
  copies.look(holding(3, [2, 3]))
  t.throws(() => copies.dismissed(id(3)), /I68/, 'and it does not stand in for a voter')
})
