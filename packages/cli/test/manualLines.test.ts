import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { loadConfig } from '@kvorum/server'
import { run } from '#src/run.js'
import { splitLine } from '#src/shell/words.js'
import { record } from './fakes.js'

/** Some blocks of the manual need other machines, so process/manual.test.ts cannot run them. Their lines must at least parse. */

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const PAGES = [
  'README.md',
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.md'))
    .map(path => join('docs', path)),
]

/** The arguments of each `kvorum` command in the shell blocks, up to a pipe or redirection. */
function commandsIn(page: string): string[] {
  const blocks = [...page.matchAll(/^ *```sh.*\n([\s\S]*?)^ *```/gm)].map(([, block]) => block!)
  const script = blocks.join('\n').replaceAll('\\\n', ' ')
  return [...script.matchAll(/(?:^ *|npx |-- |\| )kvorum ((?:'[^']*'|"[^"]*"|[^\n|&;<>'"])+)/gm)].map(
    ([, line]) => line!,
  )
}

/** Null: there is none. */
async function problemOf(line: string): Promise<string | null> {
  const split = splitLine(line)
  if (split.kind !== 'words') return 'its quotes do not match'
  const words = split.words.map(({ text }) => text).filter(word => word !== '...')
  if (words[0] === 'server') {
    const loaded = loadConfig({ argv: words.slice(1), environment: {}, readFile: () => Buffer.of() })
    return loaded.kind === 'refuse' ? loaded.reason : null
  }
  // Help is printed only after all flags and their values were accepted.
  const { io, err } = record()
  const end = words.includes('--') ? words.indexOf('--') : words.length
  const asked = words[0] === 'check-config' ? [words[0]] : words.slice(0, end)
  return (await run(io, [...asked, '--help'])) === 0 ? null : err()
}

t.test('the commands, flags and values in the manual are accepted', async t => {
  const lines = PAGES.flatMap(page => commandsIn(readFileSync(join(ROOT, page), 'utf8')))
  t.ok(lines.length > 100, `${lines.length} lines`)
  for (const line of new Set(lines))
    t.equal(await problemOf(line), null, `kvorum ${line.replace(/ +#.*/, '')}`)
})

t.test('mistakes are found', async t => {
  t.match(await problemOf('get a --prefx'), 'unknown flag')
  t.match(await problemOf('get a --max-age=soon'), '--max-age')
  t.match(await problemOf('shard divide'), 'divide')
  t.match(await problemOf('server --zoen=a ...'), 'zoen')
})
