import t from 'tap'
import { addStageTime, createStageTimes, listStageTimes, STAGES } from '@kvorum/model'

t.test('every stage has its own time, and its place in the list', async t => {
  const times = createStageTimes()
  const expected = STAGES.map((_, at) => at + 1)
  STAGES.forEach((stage, at) => addStageTime(times, stage, at + 1))
  t.strictSame(
    STAGES.map(stage => times[stage]),
    expected,
  )
  t.strictSame(listStageTimes(times), expected)
})
