import { execFile, spawnSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

const PROGRAMS = ['mkfs.ext4', 'xfs_io', 'strace', 'fallocate']
const LIBRARIES = { faketime: 'faketime/libfaketimeMT.so.1', eatmydata: 'libeatmydata.so' } as const

export const run = promisify(execFile)

const findLibrary = (file: string): string | undefined =>
  ['', ...readdirSync('/usr/lib')].map(folder => join('/usr/lib', folder, file)).find(existsSync)

/** The environment that loads a library into a process. */
export const preload = (name: keyof typeof LIBRARIES): NodeJS.ProcessEnv => ({
  LD_PRELOAD: findLibrary(LIBRARIES[name]),
})

/** Throws if this machine cannot run the suite. */
export function requireTools(): void {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    throw new Error('The fault tests mount file systems. Run them as root on Linux.')
  const missing = [
    ...PROGRAMS.filter(program => spawnSync(program, ['-V']).error !== undefined),
    ...Object.values(LIBRARIES).filter(file => findLibrary(file) === undefined),
  ]
  if (missing.length > 0)
    throw new Error(
      `Cannot find ${missing.join(', ')}. Run: apt-get install e2fsprogs xfsprogs strace libfaketime eatmydata`,
    )
}
