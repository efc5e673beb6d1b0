import { groupId, type Millis, type Revision } from '@kvorum/model'
import t from 'tap'
import type { Turn } from '#src/state/state.js'
import { waitsForGap } from '#src/watch/asking.js'
import { createMerging } from '#src/watch/merging.js'

const SHARDS = 100

/** When a hub first asks, if one revision is written every millisecond. Infinity: not within a second. */
function firstAsk(emittedAt: (now: Millis) => Revision): Millis {
  const merging = createMerging([{ group: groupId(1), epoch: 1 }], 0)
  const state = { hub: { asking: { due: Infinity } } }
  for (let now = 0; now < 1_000; now++) {
    merging.watch = { ...merging.watch, emitted: emittedAt(now) }
    if (!waitsForGap({ now, state } as Turn, merging, 1_000 + now, SHARDS)) return now
  }
  return Infinity
}

t.test('a hub of a hundred shards', async t => {
  t.equal(
    firstAsk(() => 999),
    10,
    'asks if a gap stays open for 10 ms',
  )
  t.equal(
    firstAsk(now => 980 + now),
    Infinity,
    'does not ask while it follows closely',
  )
  t.equal(
    firstAsk(now => 500 + now),
    40,
    'asks if it moves on, but stays far behind',
  )
})
