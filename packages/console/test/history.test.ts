import t from 'tap'
import type { ClusterEvent } from '@kvorum/model'
import { closest, lineThrough, roundedUp } from '#src/view/plot.js'
import { sampleOf, spanOf, withSample, type Sample } from '#src/data/samples.js'
import { EVENTS_MAX, happenings, hasGap, merged } from '#src/data/timeline.js'
import { reportOf } from './reports.js'

const event = (member: string, number: number, second: number): ClusterEvent => ({
  number,
  time: new Date(second * 1000).toISOString(),
  member,
  memberName: member,
  level: 'info',
  kind: 'other',
  text: '',
  facts: {},
})

t.test(
  'events: each once, newest first, those of a lost member stay, and no more than there may be',
  async t => {
    const first = merged([], [event('a', 1, 1), event('b', 1, 2), event('a', 2, 2)])
    t.strictSame(
      first.map(({ member, number }) => `${member}${number}`),
      ['b1', 'a2', 'a1'],
    )
    const again = merged(first, [event('a', 2, 2)])
    t.equal(again, first, 'nothing new changes nothing')
    t.equal(merged(first, [event('a', 3, 3)])[0]!.number, 3)
    t.ok(merged(first, [event('a', 3, 3)]).some(({ member }) => member === 'b'))
    let many: readonly ClusterEvent[] = []
    for (let at = 0; at < 30; at++)
      many = merged(
        many,
        Array.from({ length: 100 }, (_, index) => event('a', at * 100 + index, at * 100 + index)),
      )
    t.equal(many.length, EVENTS_MAX)
    t.equal(many[0]!.number, 2999)
    t.notOk(hasGap(many, [event('a', 2999, 2999), event('a', 3000, 3000)]))
    t.ok(hasGap(many, [event('a', 3001, 3001)]))
    t.notOk(hasGap([], [event('a', 1, 1)]))
    t.notOk(hasGap(many, []))
  },
)

t.test('what several members tell alike is one row', async t => {
  const rows = (...events: ClusterEvent[]): string[] =>
    happenings(events).map(({ event: { number }, members }) => `${number}: ${members.join()}`)
  t.strictSame(rows(event('b', 1, 3), event('a', 2, 2), event('c', 3, 1)), ['1: a,b,c'])
  t.strictSame(
    rows(event('a', 2, 3), event('a', 1, 2), event('b', 3, 2)),
    ['2: a', '1: a,b'],
    'twice is twice',
  )
  t.strictSame(rows(event('b', 1, 9), event('a', 2, 2)), ['1: b', '2: a'], 'much later is something else')
  const other = { ...event('a', 2, 2), facts: { term: 3 } }
  t.strictSame(rows(event('b', 1, 2), other), ['1: b', '2: a'])
})

t.test('samples: the whole cluster, five minutes of it', async t => {
  t.match(sampleOf(reportOf({ b: { callMs: 9 }, c: null }), 5), { at: 5, reads: 40, writes: 20, callMs: 9 })
  const empty: Sample = { at: 0, reads: 0, writes: 0, callMs: 0 }
  let samples: readonly Sample[] = []
  for (let at = 0; at < 1000; at++) samples = withSample(samples, { ...empty, at: at * 1000 })
  t.equal(samples.length, 300)
  t.equal(spanOf(samples, 999_000), 300_000)
  t.equal(spanOf(samples.slice(-70), 999_000), 120_000)
  t.equal(spanOf([], 5), 60_000)
})

t.test('lines: a gap where nobody answered', async t => {
  const frame = { width: 100, height: 10, now: 10_000, spanMs: 10_000, most: 5 }
  const points = [
    { at: 0, value: 5 },
    { at: 1000, value: 0 },
    { at: 10_000, value: 2.5 },
  ]
  t.equal(lineThrough(points, frame), 'M0.0 0.0L10.0 10.0M100.0 5.0')
  t.equal(closest(points, 2000)?.at, 1000)
  t.equal(closest([], 1), null)
  for (const [value, rounded] of [
    [0, 1],
    [0.7, 1],
    [1, 1],
    [3, 5],
    [5, 5],
    [51, 100],
    [2000, 2000],
  ] as const)
    t.equal(roundedUp(value), rounded)
})
