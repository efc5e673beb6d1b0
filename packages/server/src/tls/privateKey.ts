import { createPrivateKey, type KeyObject } from 'node:crypto'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import type { PemBlock } from './pemBlocks.js'

/** PKCS #1, PKCS #8 and SEC 1 are tried in this order, as in Go: some tools write one form and label it as another. */
const FORMS = ['pkcs1', 'pkcs8', 'sec1'] as const

/** The first private key in a file, which may hold certificates too. `file` names it in error messages. */
export function readPrivateKey(blocks: readonly PemBlock[], file: string): Parsed<KeyObject> {
  const block = blocks.find(({ label }) => /(?:^| )PRIVATE KEY$/.test(label))
  if (block === undefined) return rejected(`${file} contains no private key in PEM format.`)
  if (block.encrypted)
    return rejected(
      `${file} contains a private key with a passphrase. ` +
        'Remove the passphrase: openssl pkey -in OLD -out NEW.',
    )
  for (const type of FORMS) {
    try {
      return accepted(createPrivateKey({ key: block.der, format: 'der', type }))
    } catch {
      // The next form.
    }
  }
  return rejected(`${file} contains a private key that cannot be read.`)
}
