import { createHash } from 'node:crypto'
import { toHex, type StoreAnswer, type StoreWrite } from '@kvorum/model'
import { pick } from './rig.js'

/** Bytes that cannot be compressed. */
export const noise = (seed: string, outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update(seed).digest()

/** Of current versions, in several lengths, and with bytes above 127. */
export const rowKey = (row: number): Buffer => Buffer.from(`C${row}${'\xe9'.repeat(row % 4)}`, 'latin1')

/** Puts and deletes of random keys. Values are empty, noise, or repeat a pattern of any length. */
export function churn(random: () => number, keys: number, rows: number): StoreWrite[] {
  return Array.from({ length: rows }, () => {
    const pattern = noise(`${random()}`, 1 + pick(random, random() < 0.5 ? 12 : 600))
    const value = Buffer.alloc(random() < 0.05 ? 0 : pick(random, 600), pattern)
    return { key: rowKey(pick(random, keys)), value: random() < 0.2 ? null : value }
  })
}

export const textOf = ({ values, pages }: StoreAnswer): string =>
  JSON.stringify([
    values.map(value => (value === null ? null : toHex(value))),
    pages.map(({ rows, more }) => [more, rows.map(({ key, value }) => [toHex(key), toHex(value)])]),
  ])
