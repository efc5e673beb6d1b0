import { execFile } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { Cluster } from './cluster.js'

/** The commands that the manual shows are carried out, all of a page in one shell; not those marked `no-run`. */

const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
/** In this order: the first one counts revisions. */
const PAGES = [
  'docs/start.md',
  'docs/sharding.md',
  'docs/services.md',
  ...readdirSync(join(ROOT, 'docs/operate'))
    .sort()
    .map(name => `docs/operate/${name}`),
]

t.setTimeout(300_000)

const scriptOf = (page: string): string =>
  [...page.matchAll(/^```sh\n([\s\S]*?)^```/gm)].map(([, block]) => block).join('\n')

/** `kvorum`, and `npx` to run it with. */
function programsIn(folder: string): string {
  mkdirSync(folder)
  const command = `"${process.execPath}" "${join(ROOT, 'packages/cli/bin/kvorum.js')}"`
  writeFileSync(join(folder, 'kvorum'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 })
  writeFileSync(join(folder, 'npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 })
  return folder
}

t.test('commands of the manual', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const programs = programsIn(join(cluster.directory, 'bin'))
  const env = {
    ...process.env,
    PATH: `${programs}${delimiter}${process.env.PATH}`,
    KVORUM_ENDPOINTS: cluster.endpoints[0]!,
  }
  let pages = 0
  for (const page of PAGES) {
    const script = scriptOf(readFileSync(join(ROOT, page), 'utf8'))
    if (script === '') continue
    pages++
    const cwd = join(cluster.directory, `page${pages}`)
    mkdirSync(cwd)
    await t.resolves(promisify(execFile)('sh', ['-e', '-c', script], { cwd, env }), page)
  }
  t.ok(pages > 4, 'pages with commands')
})
