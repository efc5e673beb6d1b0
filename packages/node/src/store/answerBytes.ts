import type { StoreAnswer } from '@kvorum/model'

export function bytesOf({ values, pages }: StoreAnswer): number {
  let bytes = 0
  for (const value of values) bytes += value?.length ?? 0
  for (const { rows } of pages) for (const { key, value } of rows) bytes += key.length + value.length
  return bytes
}
