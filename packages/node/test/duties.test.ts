import t from 'tap'
import { nextShare } from '#src/duties.js'

t.test('of many groups every one has its turn within a round, wherever the last share ended', async t => {
  const leftOut: string[] = []
  for (let count = 1; count <= 120; count++) {
    const groups = Array.from({ length: count }, (_, group) => group)
    for (let share = 0; share <= count + 12; share++) {
      const duties = { due: 0, share }
      // Ten shares, and one more where the first began in the middle of one.
      const served = new Set(Array.from({ length: 11 }, () => nextShare(duties, groups)).flat())
      if (served.size < count) leftOut.push(`${count} groups, from ${share}`)
    }
  }
  t.same(leftOut, [])
})
