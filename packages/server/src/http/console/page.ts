import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'

/** The console as one file, which the build puts beside this one. */
const FILE = new URL('./console.html.gz', import.meta.url)

export interface Page {
  readonly zipped: Buffer
  readonly policy: string
  /** Other contents have another one. */
  readonly version: string
}

const hashOf = (text: string | Buffer): string => createHash('sha256').update(text).digest('base64')

const hashesOf = (html: string, tag: string): string =>
  [...html.matchAll(new RegExp(`<${tag}[^>]*>([^]*?)</${tag}>`, 'g'))]
    .map(([, text]) => `'sha256-${hashOf(text!)}'`)
    .join(' ')

/** It runs nothing but its own script, asks this server alone, and is shown in no other page. */
const policyOf = (html: string): string =>
  [
    "default-src 'none'",
    `script-src ${hashesOf(html, 'script')}`,
    `style-src ${hashesOf(html, 'style')}`,
    'img-src data:',
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')

/** Throws where the build has not made it. */
export function readPage(file: URL = FILE): Page {
  const zipped = readFileSync(file)
  return {
    zipped,
    policy: policyOf(gunzipSync(zipped).toString('utf8')),
    version: hashOf(zipped).replaceAll(/\W/g, '').slice(0, 16),
  }
}
