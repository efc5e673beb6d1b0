import { readFileSync } from 'node:fs'
import t from 'tap'
import * as client from '@kvorum/client'
import { COMMANDS } from '#src/run.js'
import { clientPage } from './reference/clientPage.js'
import { paragraphs } from './reference/markdown.js'
import { referencePages } from './reference/pages.js'

const pages = await referencePages()

t.test('the reference is what the help and the types say; `npm run docs` writes it', async t => {
  for (const { path, text } of pages) t.ok(readFileSync(path, 'utf8') === text, `${path} is up to date`)
})

t.test('it has every command, and everything that the client exports', async t => {
  const headings = pages.flatMap(({ text }) => text.match(/^##+ .*$/gm) ?? [])
  const wanted = [
    ...COMMANDS.map(({ name }) => `## ${name}`),
    ...Object.keys(client).map(name => `### ${name}`),
  ]
  t.same(
    wanted.filter(heading => !headings.includes(heading)),
    [],
  )
})

t.test('help keeps its meaning in Markdown', async t => {
  t.equal(
    paragraphs('Reads <key> with --rev=4,\nor `a <b>`:\n  get \\n  *\nThat is all.'),
    'Reads \\<key> with `--rev=4`,\nor `a <b>`:\n\n```text\n  get \\n  *\n```\n\nThat is all.',
  )
})

t.test('an @ in running text does not end a comment, but a tag at the start of a line does', async t => {
  const declarations = `
/**
 * Works with @opentelemetry/api and with
 * @opentelemetry/sdk-node, too.
 *
 * Ask @ any time.
 * @see Span
 */
export interface Tracer {
  /** See @opentelemetry/api for the kinds. */
  kind: number
}`
  const page = clientPage(t.testdir({ dist: { 'client.d.ts': declarations, embed: {}, testing: {} } }))
  t.match(page, 'Works with @opentelemetry/api and with\n@opentelemetry/sdk-node, too.\n\nAsk @ any time.\n')
  t.match(page, '- `kind: number`: See @opentelemetry/api for the kinds.\n')
  t.notMatch(page, 'Span')
})
