import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { BackupError, Folder } from '@kvorum/backup'
import t, { type Test } from 'tap'
import { run } from '#src/run.js'
import { backUp } from './backingUp.js'
import { record } from './fakes.js'

/** Permissions would not stop root. */
function makeReadOnly(t: Test, path: string): void {
  for (const method of ['create', 'remove'] as const) {
    const original = Folder.prototype[method] as (this: Folder, ...args: unknown[]) => Promise<never>
    t.capture(Folder.prototype, method, async function (this: Folder, ...args: unknown[]) {
      if (this.name === path) throw new BackupError(`${path} cannot be written: the disk is read-only.`)
      return original.apply(this, args)
    })
  }
}

function directories(t: Test, ...names: string[]): string[] {
  const root = t.testdir()
  return names.map(name => join(root, name))
}

async function verify(...argv: string[]): Promise<string> {
  const { io, err } = record()
  await run(io, ['backup', 'verify', ...argv])
  return err()
}

t.test('a directory that cannot be written does not keep the others from being repaired', async t => {
  const paths = directories(t, 'a', 'b', 'c', 'd')
  const [stuck, lost] = [paths[0]!, paths[2]!]
  await backUp(0, 1, ...paths, '--parity=2')
  await backUp(1, 2, ...paths, '--parity=2')
  const names = readdirSync(lost)
  for (const path of [stuck, lost]) rmSync(path, { recursive: true })
  makeReadOnly(t, stuck)
  const said = await verify(...paths, '--repair')
  t.strictSame(readdirSync(lost), names)
  const [rebuilt, left] = said.split('These files have been rebuilt.')
  t.match(rebuilt, `${stuck} cannot be written: the disk is read-only`)
  t.match(rebuilt, `${lost}/000002-changes.db.share is missing`)
  t.notMatch(rebuilt, `${stuck}/`)
  t.match(left, /a.000002-changes.db.share is missing.*These files could not be rebuilt/s)
  t.notMatch(left, `${lost}/`)
})

t.test('verify names the directory from which expired files could not be deleted', async t => {
  const paths = directories(t, 'a', 'b', 'c')
  const argv = [...paths, '--parity=1']
  await backUp(0, 1, ...argv)
  await backUp(1, 2, ...argv)
  await t.test('while it is read-only', async t => {
    makeReadOnly(t, paths[2]!)
    t.match(await backUp(0, 3, ...argv, '--full', '--keep=0s'), { status: 0 })
  })
  t.match(
    await verify(...paths),
    `The files up to 000002-changes.db are only in ${paths[2]}. If they have expired, --keep could not delete them`,
  )
  t.notMatch(await verify(paths[2]!), '--keep', 'too few directories are another matter')
  await backUp(3, 4, ...argv, '--keep=0s')
  t.notMatch(await verify(...paths), /00000[12]/, 'the next backup deletes them')
})
