import { LIMITS } from '@kvorum/model'
import t from 'tap'
import { TurnPace } from '#src/driver/turnPace.js'

const HALF = 8_001

t.test('a process begins with small turns, and full ones that end soon grow to the bound', async t => {
  const pace = new TurnPace()
  t.ok(pace.bounds().inputs < LIMITS.turnInputsMax / 4)
  t.ok(pace.bounds().applyBytes < LIMITS.turnApplyBytesMax / 4)
  for (let i = 0; i < 100; i++) pace.took(1_000, true)
  t.same(pace.bounds(), { inputs: LIMITS.turnInputsMax, applyBytes: LIMITS.turnApplyBytesMax })
})

t.test('turns that were not full say nothing', async t => {
  const pace = new TurnPace()
  const before = pace.bounds()
  for (let i = 0; i < 100; i++) pace.took(100, false)
  t.same(pace.bounds(), before)
})

t.test('a long turn halves the next, down to a bound', async t => {
  const pace = new TurnPace()
  for (let i = 0; i < 100; i++) pace.took(1_000, true)
  pace.took(HALF, true)
  t.equal(pace.bounds().inputs, LIMITS.turnInputsMax / 2)
  pace.took(5_000, true)
  t.equal(pace.bounds().inputs, LIMITS.turnInputsMax / 2, 'in between nothing changes')
  for (let i = 0; i < 100; i++) pace.took(HALF, false)
  t.equal(pace.bounds().inputs, LIMITS.turnInputsMax / 16)
  t.ok(pace.bounds().applyBytes > 0)
})
