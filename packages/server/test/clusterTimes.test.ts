import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Member } from '@kvorum/model'
import t from 'tap'
import { ClusterClock } from '#src/past/clusterClock.js'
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

t.test('A member goes by the clocks of the others while its own is wrong', async t => {
  const [right, hour] = [1_800_000_000_000, 3_600_000]
  let clocks: (number | null)[] = []
  const askEach = async (): Promise<never> => clocks.map(value => ({ value })) as never
  const clock = new ClusterClock({ askEach }, () => clocks[0]!)
  const nowWith = (...all: (number | null)[]): Promise<number> => {
    clocks = all
    return clock.now()
  }
  t.equal(await nowWith(right, right + 300, right + 400), right, 'a small difference is none')
  t.equal(await nowWith(right - hour, right, right), right, 'its clock is set back')
  t.equal(await nowWith(right + hour, right, right), right, 'and ahead')
  t.equal(await nowWith(right, right - hour, right), right, 'that of another is wrong')
  t.equal(await nowWith(right - hour, right, null), right, 'of two the later one counts')
})

t.test('A damaged line of the file is skipped', async t => {
  const directory = t.testdir()
  const written = new RevisionTimes()
  await written.keepIn(directory)
  for (const revision of [1, 2, 3]) written.note(revision, revision * 1000)
  await written.close()
  const file = join(directory, 'revision-times')
  writeFileSync(file, readFileSync(file, 'utf8').replace('2 2000', '2 1000'))
  const read = new RevisionTimes()
  await read.keepIn(directory)
  t.strictSame(
    read.between(1, 3).map(({ revision }) => revision),
    [1, 3],
  )
})
