import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { emptyFolder, freePortBase, ROOT, run } from './installed.js'

/** Runs in the server: when that is healthy, prints the bundles that it has loaded, and ends it. */
const probeFor = (port: number): string => `
  setInterval(async () => {
    const answer = await fetch('http://127.0.0.1:${port}/health').catch(() => null)
    if (answer?.ok !== true) return
    console.log(JSON.stringify(Object.keys(require.cache).flatMap(file => /dist.([\\w-]+)\\.cjs$/.exec(file)?.[1] ?? [])))
    process.exit()
  }, 100).unref()`

async function loadedWith(t: Test, peerScheme: string, ...flags: string[]): Promise<string[]> {
  const [folder, base] = [emptyFolder(t), await freePortBase()]
  writeFileSync(join(folder, 'probe.cjs'), probeFor(base))
  const urls = [
    `--listen-client-urls=http://127.0.0.1:${base}`,
    `--listen-peer-urls=${peerScheme}://127.0.0.1:${base + 1}`,
  ]
  const command = join(ROOT, 'packages/cli/bin/kvorum.js')
  const printed = await run(
    folder,
    process.execPath,
    '--require=./probe.cjs',
    command,
    'server',
    ...urls,
    ...flags,
  )
  return (JSON.parse(printed) as string[]).sort()
}

const ALWAYS = ['main', 'model', 'protocol', 'server']

t.test('a plain server loads neither the client nor rare libraries', async t => {
  t.same(await loadedWith(t, 'http'), ALWAYS)
})

t.test('a server that needs rare libraries finds them', async t => {
  const loaded = await loadedWith(t, 'https', '--peer-auto-tls', '--grpc-transport=grpc-js')
  t.same(loaded, ['library-grpc-js', 'library-x509', ...ALWAYS])
})
