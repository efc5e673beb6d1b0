import { createHash } from 'node:crypto'
import type { JsonRecord } from '@kvorum/protocol'
import type { Described, Operation } from '../kv/operation.js'
import { PROBLEMS } from '../kv/problemTable.js'
import { SCRIPT, STYLE } from './browser.js'
import { fieldsIn, PATH_FIELDS } from './document.js'

const hashOf = (text: string): string => `'sha256-${createHash('sha256').update(text).digest('base64')}'`

/** The page asks this server alone, and runs nothing but its own script. */
export const PAGE_POLICY = [
  "default-src 'none'",
  `script-src ${hashOf(SCRIPT)}`,
  `style-src ${hashOf(STYLE)}`,
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')

const ENTITIES: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;', '"': '&quot;' }
const safe = (text: unknown): string => String(text).replaceAll(/[&<>"]/g, sign => ENTITIES[sign]!)
/** Names stand between backticks. */
const prose = (text: unknown): string => safe(text).replaceAll(/`([^`]+)`/g, '<code>$1</code>')

/** A page that describes the operations and sends them. */
export const pageOf = (operations: readonly Operation[]): string => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>kvorum over HTTP</title>
<style>${STYLE}</style>
<h1>kvorum over HTTP</h1>
<p>These forms send real requests to this server. The machine-readable version is <a href="/openapi.json">openapi.json</a>.</p>
${operations.map(formOf).join('\n')}
<h2>Response</h2>
<p><code id="request"></code> <button id="stop">Stop</button></p>
<pre id="answer" aria-live="polite"></pre>
<h2>Problems</h2>
<table>
<tr><th>code<th>status<th>meaning<th>what to do
${Object.entries(PROBLEMS)
  .map(
    ([code, { status, title, next }]) =>
      `<tr id="${code}"><td><code>${code}</code><td>${status}<td>${prose(title)}<td>${prose(next)}`,
  )
  .join('\n')}
</table>
<script>${SCRIPT}</script>
</html>
`

const formOf = (operation: Operation): string => {
  const { method, path, summary, query, headers, body } = operation
  // A browser's POST is accepted only as JSON, even without a body.
  const [type = method === 'POST' ? 'application/json' : ''] = Object.keys(body?.content ?? {})
  return `<details${method === 'GET' ? ' open' : ''}><summary><code>${method} ${path}</code> ${safe(summary)}</summary>
<form data-method="${method}" data-path="${path}" data-type="${type}">
${[
  ...fieldsIn(path).map(name => field('path', name, `${PATH_FIELDS[name]} The page encodes it.`)),
  ...Object.entries(query).map(([name, { schema }]) =>
    field('query', name, schema.description ?? '', schema),
  ),
  ...Object.entries(headers).map(([name, description]) => field('header', name, description)),
  body === undefined ? '' : bodyField(body),
].join('\n')}
<button>Send</button>
</form></details>`
}

const field = (place: string, name: string, description: unknown, schema: JsonRecord = {}): string => {
  const kind = schema.type === 'boolean' ? ' type="checkbox"' : ''
  const hint = schema.default === undefined ? '' : ` placeholder="${safe(schema.default)}"`
  return `<label><code>${name}</code><input data-in="${place}" name="${name}"${kind}${hint}><span>${prose(description)}</span></label>`
}

const bodyField = ({ description, example = '' }: Described): string =>
  `<label>body<textarea data-in="body" spellcheck="false" rows="6">${safe(example)}</textarea><span>${prose(description)}</span></label>`
