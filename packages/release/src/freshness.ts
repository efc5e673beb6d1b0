import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** What is made of a room: what the compiler wrote last, and what it leaves to the bundler. */
const INPUTS = ['dist/.tsbuildinfo', 'src/page.html', 'src/style.css']

/** Whether one of the rooms has changed after this file was made, or it was never made. */
export function isOlder(root: string, file: string, rooms = readdirSync(join(root, 'packages'))): boolean {
  const made = changedAt(file)
  const isNewer = (room: string): boolean =>
    INPUTS.some(input => changedAt(join(root, 'packages', room, input)) > made)
  return rooms.some(isNewer) || made === 0
}

/** 0: it is not there. */
const changedAt = (file: string): number => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0
