import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MANIFESTS, ROOT, withHead } from './chart.js'
import { render } from './render.js'

for (const [path, values] of Object.entries(MANIFESTS)) {
  writeFileSync(join(ROOT, path), withHead(await render(values)))
  process.stdout.write(`${path}\n`)
}
