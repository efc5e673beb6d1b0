import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { syncDirectory, type DataKey } from '@kvorum/storage'

/**
 * The data keys of a data directory, each encrypted with a key of --encryption-key-file. They lie in two files, because
 * without them nothing in the directory can be read.
 */
export interface WrappedKey {
  readonly number: number
  /** Which key of the key file it is encrypted with. */
  readonly by: string
  /** Nonce, text and tag in base64. */
  readonly secret: string
}

export const KEYS_FILE = 'encryption-keys.json'
const NAMES = [KEYS_FILE, 'encryption-keys-copy.json'] as const
const FORMAT = 1

/**
 * From the newest file whose keys all open. None: nothing was encrypted here. Null: `masters` do not open them. Throws where there
 * are files and none can be read.
 */
export async function readDataKeys(
  store: string,
  masters: readonly Uint8Array[],
): Promise<readonly DataKey[] | null> {
  const reads = await Promise.allSettled(NAMES.map(name => textOf(join(store, name))))
  const texts = reads.flatMap(read =>
    read.status === 'fulfilled' && read.value !== null ? [read.value] : [],
  )
  const copies = texts.map(parse).filter(copy => copy !== null)
  if (copies.length === 0) {
    for (const read of reads) if (read.status === 'rejected') throw read.reason
    if (texts.length === 0) return []
    throw new Error(`${join(store, NAMES[0])} and its copy are damaged`)
  }
  // Keys are only ever added, so the longer file is the newer one.
  copies.sort((a, b) => b.length - a.length)
  for (const copy of copies) {
    const keys = copy.map(each => unwrap(each, masters))
    if (keys.every(key => key !== null)) return keys
  }
  return null
}

/** Changes whenever somebody saves data keys. */
export const stampOfDataKeys = async (store: string): Promise<string> =>
  JSON.stringify(await Promise.all(NAMES.map(name => textOf(join(store, name)).catch(String))))

const textOf = (path: string): Promise<string | null> =>
  readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null
    throw error
  })

function parse(text: string): readonly WrappedKey[] | null {
  try {
    const { format, keys } = JSON.parse(text) as { format: unknown; keys: unknown }
    return format === FORMAT && Array.isArray(keys) && keys.every(isWrapped) ? keys : null
  } catch {
    return null
  }
}

function isWrapped(value: unknown): value is WrappedKey {
  if (typeof value !== 'object' || value === null) return false
  const { number, by, secret } = value as Record<string, unknown>
  return Number.isInteger(number) && typeof by === 'string' && typeof secret === 'string'
}

/** Durable when it resolves. One file after the other: a crash leaves one of them whole. */
export async function writeWrapped(store: string, keys: readonly WrappedKey[]): Promise<void> {
  const text = `${JSON.stringify({ format: FORMAT, keys }, null, 1)}\n`
  for (const name of NAMES) {
    const path = join(store, name)
    await writeFile(`${path}.new`, text, { mode: 0o600, flush: true })
    await rename(`${path}.new`, path)
    await syncDirectory(dirname(path))
  }
}

const ALGORITHM = 'aes-256-gcm'
const NONCE_BYTES = 12
const TAG_BYTES = 16

/** Tells keys apart without saying anything about them. */
export const nameOf = (master: Uint8Array): string =>
  createHash('sha256').update('kvorum key').update(master).digest('hex').slice(0, 16)

const aboutKey = (number: number): Buffer => Buffer.from(`data key ${number}`)

export function wrap({ number, secret }: DataKey, master: Uint8Array): WrappedKey {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(ALGORITHM, master, nonce).setAAD(aboutKey(number))
  const text = Buffer.concat([nonce, cipher.update(secret), cipher.final(), cipher.getAuthTag()])
  return { number, by: nameOf(master), secret: text.toString('base64') }
}

/** Null: none of the keys encrypted it. */
export function unwrap({ number, by, secret }: WrappedKey, masters: readonly Uint8Array[]): DataKey | null {
  const master = masters.find(each => nameOf(each) === by)
  const bytes = Buffer.from(secret, 'base64')
  if (master === undefined || bytes.length <= NONCE_BYTES + TAG_BYTES) return null
  const end = bytes.length - TAG_BYTES
  const decipher = createDecipheriv(ALGORITHM, master, bytes.subarray(0, NONCE_BYTES))
  decipher.setAAD(aboutKey(number)).setAuthTag(bytes.subarray(end))
  try {
    return {
      number,
      secret: Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES, end)), decipher.final()]),
    }
  } catch {
    return null
  }
}
