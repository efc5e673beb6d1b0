import { pemText } from '@kvorum/model'

/** One block of a PEM file. */
export interface PemBlock {
  /** What it says of itself: CERTIFICATE, EC PRIVATE KEY. */
  readonly label: string
  readonly der: Buffer
  /** Its bytes mean nothing without a passphrase. */
  readonly encrypted: boolean
}

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\s\S]*?)-----END \1-----/g
/** Fields in front of the bytes, as in `Proc-Type: 4,ENCRYPTED`. */
const FIELDS = /^\s*(?:[\w-]+:.*\r?\n)+/

/** All blocks of a file. Any text around them is ignored. */
export const pemBlocks = (file: Uint8Array): readonly PemBlock[] =>
  Array.from(pemText(file).matchAll(BLOCK), ([, label = '', body = '']) => ({
    label,
    der: Buffer.from(body.replace(FIELDS, ''), 'base64'),
    encrypted: label.startsWith('ENCRYPTED ') || /^\s*Proc-Type:.*ENCRYPTED/.test(body),
  }))
