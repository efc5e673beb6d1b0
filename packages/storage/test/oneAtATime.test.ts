import { setImmediate as nextRound } from 'node:timers/promises'
import t from 'tap'
import { OneAtATime } from '#src/oneAtATime.js'

t.test('jobs never overlap, and go on after a failure', async t => {
  const queue = new OneAtATime()
  const seen: string[] = []
  const run = (name: string): Promise<void> =>
    queue.run(async () => {
      seen.push(`+${name}`)
      await nextRound()
      seen.push(`-${name}`)
      if (name === 'a') throw new Error('failed')
    })
  const first = run('a')
  void run('b')
  t.strictSame(seen, ['+a'], 'the first begins at once')
  await t.rejects(first, /failed/)
  void run('c')
  await queue.idle()
  void run('d')
  t.equal(seen.join(' '), '+a -a +b -b +c -c +d')
})
