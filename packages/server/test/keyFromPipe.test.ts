import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { closeSync, constants, openSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { readKeyFile } from '@kvorum/server'

t.test('keys from a pipe are still known when a command needs them again', async t => {
  const pipe = join(t.testdir(), 'keys')
  execFileSync('mkfifo', [pipe])
  const key = randomBytes(32)
  const expected = { ok: true, value: [key] }
  const both = Promise.all([readKeyFile(pipe), readKeyFile(pipe)])
  await writeFile(pipe, key.toString('base64'))
  // A second read would wait for a writer forever. This one sends nothing, like a pipe that has been read.
  const writer = setInterval(() => closeSync(openSync(pipe, constants.O_RDWR)), 50)
  t.teardown(() => clearInterval(writer))
  t.same(await both, [expected, expected], 'also for two readers at once')
  t.same(await readKeyFile(pipe), expected)
})
