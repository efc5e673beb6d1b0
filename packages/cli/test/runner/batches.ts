import { basename, dirname } from 'node:path'

/** With more, little start-up time is left to save, and one process runs alone at the end for longer. */
const BATCH_FILES_MAX = 16

/** Files in subfolders of `test`, such as `test/process`, get a process of their own. */
const mayShare = (file: string): boolean => basename(dirname(file)) === 'test' && file.endsWith('.test.js')

/** Divides files into those that share a process: neighbours in one folder. The order stays. */
export function inBatches(files: readonly string[]): string[][] {
  const batches: string[][] = []
  for (const file of files) {
    const last = batches.at(-1)
    const fits = (other: string): boolean => mayShare(other) && dirname(other) === dirname(file)
    if (last !== undefined && last.length < BATCH_FILES_MAX && [...last, file].every(fits)) last.push(file)
    else batches.push([file])
  }
  return batches
}
