import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.js'
import { bundleConsole } from './console.js'
import { isOlder } from './freshness.js'
import { installHere } from './installHere.js'
import { writeLicences } from './licences.js'
import { writeTypes, writeTypesBeside } from './types.js'

/**
 * Makes the package `kvorum` out of the rooms, as far as something has changed: what `npm pack` at the root takes with it, beside
 * packages/cli/bin.
 *
 *     dist/main.cjs            the command; the server and the client are files of their own, loaded where they are needed
 *     dist/console.html.gz     the page at /console
 *     dist/openTelemetry.cjs   sends traces; loaded by servers that do
 *     dist/library-*.cjs       libraries that few servers need
 *     dist/client.d.ts         types of the client, for ES modules; .d.cts for CommonJS
 *     dist/embed.cjs           a node in the program's own process, with its types
 *     dist/testing.cjs         a simulated cluster for a program's tests, with its types
 *     dist/LICENSES            of the libraries that are bundled
 */
const root = fileURLToPath(new URL('../../../', import.meta.url))
const out = join(root, 'dist')

if (isOlder(root, join(out, 'main.cjs'))) {
  const inputs = [...(await bundle(root, out)), ...(await bundleConsole(root, out))]
  writeLicences(root, inputs, join(out, 'LICENSES'))
}
const types = join(out, 'client.d.ts')
if (isOlder(root, types, ['cli', 'client', 'model', 'protocol']))
  writeTypes(root, [types, join(out, 'client.d.cts')])
for (const room of ['embed', 'testing']) {
  const folder = join(out, room)
  if (isOlder(root, folder, [room])) writeTypesBeside(root, room, folder)
}

installHere(root)
