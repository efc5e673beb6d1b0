import { asBuffer } from './bytes.js'

/** Of UTF-8 and of both kinds of UTF-16. Files that were joined with `cat` have one in the middle. */
const BYTE_ORDER_MARKS = /\xef\xbb\xbf|\xff\xfe|\xfe\xff/g
const INDENTATION = /^[ \t]+/gm

/**
 * The text of a PEM file in the form that OpenSSL reads, also if it was saved as UTF-16 or pasted from YAML.
 * PEM is ASCII, so UTF-16 only adds a zero byte to each character.
 */
export const pemText = (file: Uint8Array): string =>
  asBuffer(file)
    .toString('latin1')
    .replace(BYTE_ORDER_MARKS, '')
    .replaceAll('\0', '')
    .replace(INDENTATION, '')
