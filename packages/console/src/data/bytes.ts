import type { KeyInJson } from '@kvorum/model'

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const encoder = new TextEncoder()

export const utf8 = (text: string): Uint8Array => encoder.encode(text)

/** Null: the bytes are no text. */
export function textOf(bytes: Uint8Array): string | null {
  try {
    return strict.decode(bytes)
  } catch {
    return null
  }
}

export const fromBase64 = (text: string): Uint8Array =>
  Uint8Array.from(atob(text), sign => sign.charCodeAt(0))

export function toBase64(bytes: Uint8Array): string {
  let binary = ''
  // In parts: a function takes only so many arguments.
  for (let at = 0; at < bytes.length; at += 8192)
    binary += String.fromCharCode(...bytes.subarray(at, at + 8192))
  return btoa(binary)
}

export const keyOfJson = (key: KeyInJson): Uint8Array =>
  typeof key === 'string' ? utf8(key) : fromBase64(key.base64)

const escaped = (byte: number): string => `\\x${byte.toString(16).padStart(2, '0')}`

/** Signs that cannot be seen, or that change how those around them are shown. */
const HIDDEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|\\(?=x[0-9a-f]{2})/giu

/** A key as one line that names it and no other: what is no visible text stands as `\xNN`. */
export function writtenKey(bytes: Uint8Array): string {
  const text = textOf(bytes)
  if (text === null)
    return Array.from(bytes, byte =>
      byte >= 0x20 && byte < 0x7f && byte !== 0x5c ? String.fromCharCode(byte) : escaped(byte),
    ).join('')
  return text.replaceAll(HIDDEN, sign => Array.from(utf8(sign), escaped).join(''))
}

/** The way back. */
export function readKey(written: string): Uint8Array {
  const parts = written.split(/(\\x[0-9a-f]{2})/gi)
  return joined(
    parts.map((part, at) => (at % 2 === 1 ? Uint8Array.of(Number.parseInt(part.slice(2), 16)) : utf8(part))),
  )
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0))
  let at = 0
  for (const part of parts) {
    all.set(part, at)
    at += part.length
  }
  return all
}

/** As a part of a URL's path. */
export const inPath = (bytes: Uint8Array): string =>
  Array.from(bytes, byte =>
    /[\w~-]/.test(String.fromCharCode(byte))
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).padStart(2, '0').toUpperCase()}`,
  ).join('')

/** Sixteen bytes a line, with their places and what is ASCII among them. */
export function hexLines(bytes: Uint8Array): string {
  const lines: string[] = []
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16)
    const hex = Array.from(line, byte => byte.toString(16).padStart(2, '0')).join(' ')
    const ascii = Array.from(line, byte =>
      byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : '·',
    ).join('')
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex.padEnd(47)}  ${ascii}`)
  }
  return lines.join('\n')
}
