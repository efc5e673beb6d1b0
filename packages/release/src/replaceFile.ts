import { renameSync, writeFileSync } from 'node:fs'

/** Whoever starts it meanwhile finds the old file or the new one. */
export function replaceFile(path: string, contents: Uint8Array): void {
  writeFileSync(`${path}.new`, contents)
  renameSync(`${path}.new`, path)
}
