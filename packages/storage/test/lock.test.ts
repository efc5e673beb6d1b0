import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { join, relative } from 'node:path'
import { Worker } from 'node:worker_threads'
import { checkUnused, LevelEngine } from '@kvorum/storage'
import t from 'tap'

/** 'opened', or the error's code. */
function openInAnotherProcess(location: string): string {
  const script = `
    import { LevelEngine } from ${JSON.stringify(import.meta.resolve('@kvorum/storage'))}
    const opened = LevelEngine.open(${JSON.stringify(location)}).then(engine => engine.close())
    process.stdout.write(await opened.then(() => 'opened', error => error.code))`
  return execFileSync(process.execPath, ['--input-type=module', '-e', script]).toString()
}

t.test('a store stays locked after a second open in the same process was refused', async t => {
  const location = t.testdir()
  const engine = await LevelEngine.open(location)
  await t.rejects(LevelEngine.open(location), { code: 'locked' })
  t.equal(openInAnotherProcess(location), 'locked')
  await engine.close()
  t.equal(openInAnotherProcess(location), 'opened')
})

const ON_LINUX = { skip: process.platform !== 'linux' }

t.test('a store stays locked after an open in another thread was refused', ON_LINUX, async t => {
  const location = t.testdir()
  const engine = await LevelEngine.open(location)
  const script = `
    import(${JSON.stringify(import.meta.resolve('@kvorum/storage'))})
      .then(({ LevelEngine }) => LevelEngine.open(${JSON.stringify(location)}))
      .then(engine => engine.close(), error => error.code)
      .then(code => require('node:worker_threads').parentPort.postMessage(code))`
  t.strictSame(await once(new Worker(script, { eval: true }), 'message'), ['locked'])
  t.equal(openInAnotherProcess(location), 'locked')
  await engine.close()
})

t.test('a child process can open the store once its parent has closed it', async t => {
  const location = t.testdir()
  const engine = await LevelEngine.open(location)
  const script = `
    import { LevelEngine } from ${JSON.stringify(import.meta.resolve('@kvorum/storage'))}
    process.stdin.resume().on('end', async () => (await LevelEngine.open(${JSON.stringify(location)})).close())`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script])
  await engine.close()
  child.stdin.end()
  t.strictSame(await once(child, 'exit'), [0, null])
})

t.test('an open store cannot be opened again by another path', async t => {
  const root = t.testdir()
  const [location, link] = [join(root, 'store'), join(root, 'link')]
  const engine = await LevelEngine.open(location)
  symlinkSync(location, link, 'junction')
  for (const path of [link, relative('.', location)])
    await t.rejects(LevelEngine.open(path), { code: 'locked' }, path)
  await engine.close()
  await t.resolves(LevelEngine.open(link).then(again => again.close()))
})

t.test('a store that another process has open is found to be in use', async t => {
  const location = t.testdir()
  const script = `
    import { LevelEngine } from ${JSON.stringify(import.meta.resolve('@kvorum/storage'))}
    const engine = await LevelEngine.open(${JSON.stringify(location)})
    process.stdin.resume().on('end', () => engine.close())
    console.log('open')`
  const other = spawn(process.execPath, ['--input-type=module', '-e', script])
  await once(other.stdout, 'data')
  await t.rejects(checkUnused(location), { code: 'locked' })
  other.stdin.end()
  await once(other, 'exit')
  await t.resolves(checkUnused(location))
})
