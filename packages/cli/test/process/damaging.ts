import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ServerProcess } from './serverProcess.js'

/** Files of a member, and how they are damaged. */

export const stateOf = ({ plan }: ServerProcess): string => join(plan.dataDir, 'store-0', 'state')

export const segmentOf = ({ plan }: ServerProcess): string =>
  join(plan.dataDir, 'store-0', 'log', '0000000000000001.wal')

/** Of the state store. */
export const stateFiles = (node: ServerProcess, pattern: RegExp): string[] =>
  readdirSync(stateOf(node))
    .filter(name => pattern.test(name))
    .map(name => join(stateOf(node), name))

/** Changes a byte out of `every`, from an offset on; a negative `to` counts from the end. */
export function damage(file: string, from: number, to: number, every: number): void {
  const bytes = readFileSync(file)
  const end = to < 0 ? bytes.length + to : Math.min(to, bytes.length)
  for (let at = from; at < end; at += every) bytes[at]! ^= 0x55
  writeFileSync(file, bytes, { flag: 'r+' })
}
