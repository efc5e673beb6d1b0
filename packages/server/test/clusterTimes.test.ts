import type { Member } from '@kvorum/model'
import t from 'tap'
import { answerOfTimes, ClusterTimes } from '#src/past/clusterTimes.js'
import { RevisionTimes } from '#src/past/revisionTimes.js'

/** Each revision was seen at ten times its number. */
function noted(revisions: Iterable<number>): RevisionTimes {
  const times = new RevisionTimes()
  for (const revision of revisions) times.note(revision, revision * 10)
  return times
}

/** Null stands for a member that is down. */
const clusterOf = (own: RevisionTimes, others: readonly (RevisionTimes | null)[]): ClusterTimes =>
  new ClusterTimes(
    {
      others: () => others.map((_, at) => ({ id: BigInt(at) }) as Member),
      askEach: () => Promise.resolve([]),
      ask: ({ id }, question) => {
        const times = others[Number(id)] ?? null
        const value: unknown = times === null ? null : JSON.parse(answerOfTimes(times, question)!)
        return Promise.resolve({ value } as never)
      },
    },
    own,
  )

t.test('A backup gets the times that its member missed while it was down', async t => {
  const times = await clusterOf(noted([2, 9]), [null, noted([1, 2, 5, 7, 12])]).between(2, 9)
  t.strictSame(
    times.map(({ revision }) => revision),
    [2, 5, 7, 9],
  )
})

t.test('The times of all members together are bounded, and keep both ends', async t => {
  const from = (first: number): RevisionTimes =>
    noted(Array.from({ length: 90_000 }, (_, at) => first + 3 * at))
  const times = await clusterOf(from(1), [from(2), from(3)]).between(1, Infinity)
  t.ok(times.length <= 100_000)
  t.strictSame([times[0]?.revision, times.at(-1)?.revision], [1, 270_000])
})
