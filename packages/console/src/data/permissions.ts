import { writtenKey } from './bytes.js'
import type { Permission } from './gateway.js'

const KINDS = { read: 'read', write: 'write', readwrite: 'read and write' } as const

/** The first key behind all that begin with this one; null: there is none. */
function endOf(prefix: Uint8Array): Uint8Array | null {
  const last = prefix.findLastIndex(byte => byte < 0xff)
  if (last < 0) return null
  const end = prefix.slice(0, last + 1)
  end[last]!++
  return end
}

const isSame = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && a.every((byte, at) => byte === b[at])

/** An end of one zero byte is none. */
const isOpen = (to: Uint8Array): boolean => to.length === 1 && to[0] === 0

export function permissionText({ kind, from, to }: Permission): string {
  const key = writtenKey(from)
  if (to === null || to.length === 0) return `${KINDS[kind]} ${key}`
  if (isOpen(to)) {
    const isAll = from.length === 0 || isOpen(from)
    return isAll ? `${KINDS[kind]} all keys` : `${KINDS[kind]} all from ${key} on`
  }
  const end = endOf(from)
  if (end !== null && isSame(end, to)) return `${KINDS[kind]} what begins with ${key}`
  return `${KINDS[kind]} from ${key} up to ${writtenKey(to)}`
}
