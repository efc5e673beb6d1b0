import { isAscii } from 'node:buffer'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { emptyFolder, ROOT, run, useInstalled } from './installed.js'

t.setTimeout(600_000)

t.test('packed, and installed into an empty folder', async t => {
  const folder = emptyFolder(t)
  const packed = (
    await run(ROOT, 'npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', folder)
  )
    .trim()
    .split('\n')
    .at(-1)!
  await run(folder, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', join(folder, packed))
  const there = readdirSync(join(folder, 'node_modules/kvorum'), { recursive: true }).map(String)
  t.notMatch(there.join('\n'), /\.ts$(?<!\.d\.ts)|\b(src|test)\b/m, 'neither sources nor tests')
  for (const name of ['README.md', 'LICENSE', 'dist/LICENSES', 'dist/client.d.ts'])
    t.ok(there.includes(name), name)
  for (const name of there.filter(file => file.endsWith('.cjs'))) {
    const code = readFileSync(join(folder, 'node_modules/kvorum', name))
    t.ok(isAscii(code), `${name} is ASCII, which takes half the memory`)
    t.notOk(code.includes('define.amd'), `${name} has no AMD wrapper, which would mislead webpack`)
  }
  writeFileSync(join(folder, 'odd.yaml'), 'name: n\nnonsense: 1\n')
  const odd = await run(
    folder,
    join(folder, 'node_modules/.bin/kvorum'),
    'server',
    '--config-file=odd.yaml',
  ).catch((error: unknown) => error)
  t.match(odd, { code: 2, stderr: /odd\.yaml has the unknown setting "nonsense"/ })
  await useInstalled(t, folder)
})

t.test('who only needs the client installs nothing that is native', async t => {
  const folder = emptyFolder(t)
  const packed = (
    await run(ROOT, 'npm', 'pack', '--ignore-scripts', '--silent', '--pack-destination', folder)
  ).trim()
  await run(folder, 'npm', 'install', '--omit=optional', '--no-audit', '--no-fund', join(folder, packed))
  const program = `import { connect } from 'kvorum'; console.log(typeof connect)`
  t.equal(await run(folder, process.execPath, '--input-type=module', '-e', program), 'function\n')
  const refused = await run(folder, join(folder, 'node_modules/.bin/kvorum'), 'server').catch(
    (error: unknown) => error,
  )
  t.match(refused, { stderr: /^Error: the package classic-level, .* is missing; install kvorum again/ })
})
