import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import t, { type Test } from 'tap'

/** Starts a process that works in a scratch folder until its input ends. `first`: code that runs before. */
async function working(t: Test, first = '') {
  const TMPDIR = t.testdir()
  const script = `
    import { once } from 'node:events'
    import { withStoppedMembers } from '${import.meta.resolve('#src/offline/stoppedMember.js')}'
    ${first}
    await withStoppedMembers([], '', async () => {
      console.log('working')
      await once(process.stdin.resume(), 'end')
    })`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { env: { TMPDIR } })
  t.teardown(() => void child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  return { child, left: () => readdirSync(TMPDIR) }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  t.test(`${signal} ends the process, and leaves no copy of the data in TMPDIR`, async t => {
    const { child, left } = await working(t)
    t.equal(left().length, 1)
    child.kill(signal)
    t.strictSame(await once(child, 'exit'), [null, signal])
    t.strictSame(left(), [])
  })

t.test('a file that appears during the removal does not turn the signal into a crash', async t => {
  const failsOnce = `
    import fs from 'node:fs'
    import { syncBuiltinESMExports } from 'node:module'
    const { rmSync } = fs
    fs.rmSync = () => {
      fs.rmSync = rmSync
      syncBuiltinESMExports()
      throw Object.assign(new Error('directory not empty'), { code: 'ENOTEMPTY' })
    }
    syncBuiltinESMExports()`
  const { child, left } = await working(t, failsOnce)
  child.kill('SIGINT')
  t.strictSame(await once(child, 'exit'), [null, 'SIGINT'])
  t.strictSame(left(), [])
})

t.test('a process that handles the signal itself keeps the folder until its work ends', async t => {
  const { child, left } = await working(t, `process.once('SIGINT', () => setImmediate(console.log, 'heard'))`)
  child.kill('SIGINT')
  await once(child.stdout, 'data')
  t.equal(left().length, 1)
  child.stdin.end()
  t.strictSame(await once(child, 'exit'), [0, null])
  t.strictSame(left(), [])
})
