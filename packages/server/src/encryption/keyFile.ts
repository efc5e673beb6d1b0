import { readFile, stat } from 'node:fs/promises'
import { SECRET_BYTES } from '@kvorum/storage'
import { decodeText } from '../config/decode.js'
import { accepted, rejected, type Parsed } from '../config/flag.js'

/**
 * The keys in --encryption-key-file: one a line, in base64 or hexadecimal, or a single one as it is. The first encrypts,
 * the others are for what was encrypted before.
 */
export async function readKeyFile(file: string): Promise<Parsed<readonly Uint8Array[]>> {
  try {
    const keys = parseKeys(await contentOf(file))
    return keys.ok ? keys : rejected(`--encryption-key-file ${file} ${keys.reason}`)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    return rejected(`--encryption-key-file ${file} cannot be read (${code ?? String(error)}).`)
  }
}

/** A pipe can be read only once, but a restore and a member need their keys several times. One entry for each flag that names one. */
const piped = new Map<string, Promise<Uint8Array>>()

async function contentOf(file: string): Promise<Uint8Array> {
  if (!(await stat(file)).isFIFO()) return readFile(file)
  const content = piped.get(file) ?? readFile(file)
  piped.set(file, content)
  // A pipe that could not be opened has not been used up.
  content.catch(() => piped.delete(file))
  return content
}

export function parseKeys(content: Uint8Array): Parsed<readonly Uint8Array[]> {
  if (content.length === SECRET_BYTES && content.some(isBinary)) return accepted([content])
  const text = decodeText(content)
  if (!text.ok) return rejected('is neither text nor a key of 32 bytes.')
  const keys: Uint8Array[] = []
  for (const [at, line] of text.value.split('\n').entries()) {
    const word = line.replace(/#.*/, '').trim()
    if (word === '') continue
    const key = keyOf(word)
    // The line is not repeated: it may be most of a key.
    if (key === null)
      return rejected(`has no key on line ${at + 1}. A key is 32 bytes in base64 or hexadecimal: ${HOW}.`)
    if (!keys.some(known => Buffer.compare(known, key) === 0)) keys.push(key)
  }
  return keys.length === 0 ? rejected(`has no key. Create one: ${HOW}.`) : accepted(keys)
}

const HOW = 'openssl rand -base64 32'

const isBinary = (byte: number): boolean => byte > 0x7e || (byte < 0x20 && byte !== 0x0a && byte !== 0x0d)

function keyOf(word: string): Uint8Array | null {
  if (/^[0-9a-f]{64}$/i.test(word)) return Buffer.from(word, 'hex')
  if (!/^[\w+/-]{43}=?$/.test(word)) return null
  return Buffer.from(word, 'base64')
}
