import { createHmac } from 'node:crypto'
import type { Disguise } from '@kvorum/backup'
import { EncryptedWriter } from '../encryption/encryptedFile.js'
import { decrypted, mastersIn } from './sourceFile.js'

/** Files of a backup are encrypted with the first key of the file, and read with any of them. Null: there is no such file. */
export async function backupDisguise(keyFile: string): Promise<Disguise | null> {
  if (keyFile === '') return null
  const masters = await mastersIn(keyFile)
  return {
    writer: file => new EncryptedWriter({ writeFile: bytes => file.write(bytes) }, masters[0]!),
    reader: (name, file) => decrypted(name, file, masters),
    seals: fingerprint =>
      masters.map(master => createHmac('sha256', master).update(`fingerprint ${fingerprint}`).digest('hex')),
  }
}
