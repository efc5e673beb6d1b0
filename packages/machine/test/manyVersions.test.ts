import t from 'tap'
import { ALL_KEYS, fromUtf8, LIMITS, NO_LEASE, pointRange, rangeOp, utf8, type Op } from '@kvorum/model'
import { createReader, overlaySnapshot, readRange, runStep } from '@kvorum/machine'
import { createRandom } from './random.js'
import { createShard, execute, flush, type Shard } from './shard.js'

/** With several shards nearly every read is of a revision that is not its shard's newest. */

const HOT = ['b', 'b\0', 'bb']
const COLD = ['a', 'ba', 'c']
const CHANGES = 6_000

function change(key: Uint8Array, value: string | null): Op {
  if (value === null) return { kind: 'delete', range: pointRange(key), prevKv: false }
  const plain = { lease: NO_LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
  return { kind: 'put', key, value: utf8(value), ...plain }
}

/** `states`: what there was at each revision. The newest changes are not in the store yet. */
function written(): { shard: Shard; states: Map<number, string> } {
  const random = createRandom(1)
  const shard = createShard()
  const values = new Map<string, string | null>()
  const states = new Map<number, string>()
  for (let count = 0; count < CHANGES; count++) {
    const key = random.pick(random.chance(0.005) ? COLD : HOT)
    const value = random.chance(0.2) ? null : `${count}`
    const { revision } = execute(shard, { kind: 'write', op: change(utf8(key), value) })
    values.set(key, value)
    const there = [...values.keys()].sort().filter(name => values.get(name) !== null)
    states.set(revision, there.map(name => `${name}=${values.get(name)}`).join(' '))
    if (count === 0.9 * CHANGES) flush(shard)
  }
  return { shard, states }
}

function readAt({ machine, overlay, store }: Shard, revision: number): { state: string; rows: number } {
  let rows = 0
  const read = readRange(createReader(machine, overlaySnapshot(overlay)), rangeOp(ALL_KEYS, { revision }))
  const result = runStep(read, need => {
    const answer = store.answer(need)
    for (const page of answer.pages) rows += page.rows.length
    return answer
  })
  if (!result.ok) throw new Error(result.error.code)
  const state = result.value.reply.kvs
    .map(({ key, value }) => `${fromUtf8(key)}=${fromUtf8(value)}`)
    .join(' ')
  return { state, rows }
}

t.test(
  'a range at an older revision reads a few pages for each key, however many versions it has',
  async t => {
    const { shard, states } = written()
    const some = [...states].filter(
      ([revision]) => revision % 23 === 0 || revision > shard.machine.revision - 5,
    )
    const reads = some.map(([revision]) => readAt(shard, revision))
    t.strictSame(
      reads.map(({ state }) => state),
      some.map(([, state]) => state),
    )
    const most = Math.max(...reads.map(({ rows }) => rows))
    t.ok(most <= 3 * HOT.length * LIMITS.pageRowsMax, `${most} rows at most, of ${CHANGES} changes`)
  },
)
