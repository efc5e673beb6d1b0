import { execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { Cluster } from './cluster.js'
import type { ServerProcess } from './serverProcess.js'

const DISK_BYTES = 96 * 1024 * 1024

/** Each server gets a small file system of its own, in memory. Only root may mount one. */
export class SmallDisks {
  readonly #mounted: string[] = []

  mount(path: string): string {
    mkdirSync(path, { mode: 0o700 })
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=0700`, 'tmpfs', path], {
      stdio: 'pipe',
    })
    this.#mounted.push(path)
    return path
  }

  unmount(): void {
    for (const path of this.#mounted) execFileSync('umount', ['-l', path])
  }
}

export function startOnSmallDisks(t: Test): Promise<Cluster> {
  const disks = new SmallDisks()
  return Cluster.start(t, {
    dataDir: (directory, name) => disks.mount(join(directory, name)),
    ended: () => disks.unmount(),
  })
}

const fillerOf = (node: ServerProcess): string => join(node.plan.dataDir, 'filler')

export const fill = (node: ServerProcess): void => takeRoom(fillerOf(node))

/** All that is left on the disk of `filler`. */
export function takeRoom(filler: string): void {
  const file = openSync(filler, 'a')
  try {
    for (let bytes = 1 << 20; bytes >= 1;) {
      try {
        if (writeSync(file, Buffer.alloc(bytes, 1)) < bytes) bytes >>= 1
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
        bytes >>= 1
      }
    }
  } finally {
    closeSync(file)
  }
}

export const free = (node: ServerProcess): void => rmSync(fillerOf(node))

function whyNot(): string | false {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'only root can mount a small disk'
  const probe = join(process.cwd(), `.kvorum-mount-${process.pid}`)
  mkdirSync(probe)
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', probe], { stdio: 'pipe' })
    execFileSync('umount', [probe])
    return false
  } catch {
    return 'this root may not mount a small disk'
  } finally {
    rmSync(probe, { recursive: true })
  }
}

/** Where CI runs the tests, they are not left out. */
export const skipWithoutMounts = process.env['CI'] === 'true' ? false : whyNot()
