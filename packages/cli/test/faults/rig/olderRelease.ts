import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { run } from './tools.js'

const COMMIT = '22b4c6ceddf33c15df2dff0ab8b22d035aa6147d'
const ROOT = fileURLToPath(new URL('../../../../../../', import.meta.url))
const BUILT = join(ROOT, 'node_modules', '.cache', `kvorum-${COMMIT.slice(0, 7)}`)

/** The `bin/kvorum.js` of the previous release. It is built from the git history once, unless KVORUM_OLDER_PROGRAM names one. */
export async function olderProgram(): Promise<string> {
  const given = process.env['KVORUM_OLDER_PROGRAM']
  if (given !== undefined) return given
  if (!existsSync(BUILT)) await build()
  return join(BUILT, 'packages', 'cli', 'bin', 'kvorum.js')
}

async function build(): Promise<void> {
  const cwd = `${BUILT}.partial`
  const archive = join(cwd, 'source.tar')
  rmSync(cwd, { recursive: true, force: true })
  mkdirSync(cwd, { recursive: true })
  await run('git', ['archive', '--output', archive, COMMIT], { cwd: ROOT }).catch((cause: unknown) => {
    throw new Error(`cannot read commit ${COMMIT}; in a shallow clone, run "git fetch --unshallow"`, {
      cause,
    })
  })
  await run('tar', ['-xf', archive], { cwd })
  await run('npm', ['ci', '--prefix', cwd, '--prefer-offline', '--no-audit', '--no-fund'], { cwd })
  await run(join(cwd, 'node_modules', '.bin', 'tsc'), ['-b', 'packages/cli'], { cwd })
  renameSync(cwd, BUILT)
}
