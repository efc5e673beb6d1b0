import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { cleanEnvironment } from '../../process/program.js'
import { run } from './tools.js'

/** The image is sparse, so it takes only what is written. */
const SIZE = '2G'
/** The kernel writes as little as possible on its own: no regular commit of the journal, no flush at a rename. */
const MOUNT_OPTIONS = 'loop,commit=600,noauto_da_alloc,noinit_itable'

/** An ext4 file system for one member, in an image file. The kernel decides what was synced, so nothing here has to guess. */
export class Disk {
  readonly #path: string
  readonly #image: string

  constructor(path: string) {
    this.#path = path
    this.#image = `${path}.image`
  }

  async format(): Promise<void> {
    mkdirSync(this.#path)
    await run('mkfs.ext4', ['-q', '-m', '0', '-E', 'lazy_journal_init', this.#image, SIZE])
    await this.#mount()
    chmodSync(this.#path, 0o700)
  }

  async #mount(): Promise<void> {
    await run('mount', ['-o', MOUNT_OPTIONS, this.#image, this.#path])
  }

  /** Without the mount, a fault would hit the file system of the host. */
  #mounted(): string {
    if (statSync(this.#path).dev === statSync(dirname(this.#path)).dev)
      throw new Error(`${this.#path} is not mounted`)
    return this.#path
  }

  /** Stops the file system without flushing data or journal. All I/O fails with EIO until `remount`. */
  async shutDown(): Promise<void> {
    await run('xfs_io', ['-x', '-c', 'shutdown', this.#mounted()])
  }

  async remount(): Promise<void> {
    await run('umount', [this.#mounted()])
    await this.#mount()
  }

  /** Drops everything that was not synced. Returns how many bytes shorter the member's files are. */
  async losePower(): Promise<number> {
    const before = readdirSync(this.#path, { recursive: true, encoding: 'utf8' }).map(name => ({
      name,
      size: this.#sizeOf(name),
    }))
    const canary = join(this.#mounted(), 'canary')
    writeFileSync(canary, 'never synced')
    await this.shutDown()
    await this.remount()
    if (this.#sizeOf('canary') > 0) throw new Error(`${canary} was never synced, but survived the power loss`)
    rmSync(canary, { force: true })
    return before.reduce((lost, { name, size }) => lost + Math.max(0, size - this.#sizeOf(name)), 0)
  }

  #sizeOf(name: string): number {
    const found = statSync(join(this.#path, name), { throwIfNoEntry: false })
    return found?.isFile() === true ? found.size : 0
  }

  /** Takes all free space. Call it again to take what has been freed since. */
  async fill(): Promise<void> {
    const filler = join(this.#mounted(), 'filler')
    // It asks for more than there is, and ext4 keeps what it could allocate.
    await run('fallocate', ['-l', SIZE, filler], { env: cleanEnvironment() }).catch((error: unknown) => {
      if (!String(error).includes('No space left')) throw error
    })
  }

  free(): void {
    rmSync(join(this.#path, 'filler'))
  }

  unmount(): void {
    spawnSync('umount', ['-l', this.#path])
  }
}
