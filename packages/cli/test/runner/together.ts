import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { endOfFile, TIMEOUT_SECONDS, type Verdict } from './report.js'

/**
 * Runs the test files on the command line one after another in this process. Most files spend longer on loading and compiling
 * kvorum than on their tests, and here they do that once.
 *
 * Each file is a subtest, and what it calls on tap's root goes to that subtest: its timeout and teardown end with it.
 */
const REDIRECTED = ['test', 'setTimeout', 'teardown', 'before', 'beforeEach', 'afterEach', 'testdir'] as const

const LEFT_BEHIND =
  'The file changed the environment or working directory for the files after it. Undo that, or move it to a subfolder.'

const subtestOfRoot = t.test.bind(t)
const surroundings = (): unknown => [process.cwd(), { ...process.env }]

async function load(file: string, own: Test): Promise<void> {
  // tap would name it after the whole command line, which is too long for a file name.
  own.testdirName = resolve('.tap/fixtures', file.replace(/[^\w.-]+/g, '-'))
  Object.assign(t, Object.fromEntries(REDIRECTED.map(name => [name, own[name].bind(own)])))
  await import(pathToFileURL(file).href)
}

async function run(file: string): Promise<Verdict> {
  const [begun, found] = [performance.now(), surroundings()]
  const results = await subtestOfRoot(file, { timeout: TIMEOUT_SECONDS * 1000 }, own => load(file, own))
  const isTidy = isDeepStrictEqual(surroundings(), found)
  if (!isTidy) t.fail(LEFT_BEHIND)
  return { ok: results?.ok === true && isTidy, seconds: (performance.now() - begun) / 1000 }
}

t.setTimeout(0)
for (const file of process.argv.slice(2)) t.comment(endOfFile(await run(file)))

// tap's own timeout would end such a process, but the root has none here.
setTimeout(() => {
  console.error('One of the files in this process has left a server, socket or timer running.')
  process.exit(1)
}, TIMEOUT_SECONDS * 1000).unref()
