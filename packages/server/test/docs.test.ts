import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { helpOf } from '#src/metrics/counterHelp.js'
import { generatedPages, ROOT } from './docs/pages.js'

t.test('tables in the docs are what the code prints; `npm run docs` writes them', async t => {
  const pages = await generatedPages()
  t.ok(pages.length > 0)
  for (const { path, text, fresh } of pages) t.ok(text === fresh, `${path} is up to date`)
})

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

const filesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter(path => /\.(ts|md|ya?ml|json)$/.test(path))
    .map(path => join(folder, path))

/** Not after a dot, as in the file name `.kvorum_history`. */
const METRIC = /(?<![\w.])(?:etcd|kvorum|grpc_server|process|nodejs|os)_[a-z][a-z0-9_]*/g

t.test('the reference lists every metric that the source, the alerts or the manual names', async t => {
  const reference = read('docs/reference/metrics.md')
  const types = new Map(
    [...reference.matchAll(/^\| `(\w+)` +\| (\w+)/gm)].map(([, name, type]) => [name, type]),
  )
  const isListed = (name: string): boolean =>
    types.has(name) || types.get(name.replace(/_(bucket|sum|count)$/, '')) === 'histogram'
  const sources = readdirSync(join(ROOT, 'packages')).map(name => join('packages', name, 'src'))
  for (const folders of [sources, ['deploy'], ['docs']]) {
    const named = folders
      .flatMap(filesIn)
      .flatMap(path => [...read(path).matchAll(METRIC)].map(([name]) => ({ name, path })))
    t.ok(named.length > 0)
    t.strictSame(
      named.filter(({ name }) => !isListed(name)),
      [],
    )
  }
  t.notMatch(reference, new RegExp(helpOf('\\w+')), 'every counter of the node has a help text of its own')
})
