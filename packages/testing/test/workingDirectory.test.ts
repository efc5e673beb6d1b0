import { readdirSync } from 'node:fs'
import t from 'tap'
import { simulate } from '@kvorum/testing'

t.test('a simulation leaves the working directory as it is', async t => {
  t.chdir(t.testdir({ snapshots: { 'page.snap': 'mine', 1: {} } }))
  const files = (): unknown => readdirSync('.', { recursive: true })
  const before = files()
  await simulate({ seed: 1 }, async ({ db }) => {
    await db.put('key', 'value')
    await t.rejects(db.snapshot().next(), /simulated cluster/)
  })
  t.strictSame(files(), before)
})
