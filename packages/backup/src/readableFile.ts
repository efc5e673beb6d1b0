import type { FileHandle } from 'node:fs/promises'

/** A file to be read at any place, whatever form it has on disk. */
export interface ReadableFile {
  readonly size: number
  /** Shorter only where the file ends. */
  read(offset: number, length: number): Promise<Buffer>
  close(): Promise<void>
}

export const plainFile = (handle: FileHandle, size: number): ReadableFile => ({
  size,
  read: (offset, length) => readAt(handle, offset, length),
  close: () => handle.close(),
})

export async function readAt(handle: FileHandle, offset: number, length: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length)
  let filled = 0
  while (filled < length) {
    const { bytesRead } = await handle.read(buffer, filled, length - filled, offset + filled)
    if (bytesRead === 0) break
    filled += bytesRead
  }
  return buffer.subarray(0, filled)
}
