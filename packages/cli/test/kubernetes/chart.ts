import { createHash } from 'node:crypto'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
export const CHART = join(ROOT, 'deploy/helm/kvorum')

/** Manifests that are made from the chart: where they are, and with which values. */
export const MANIFESTS: Readonly<Record<string, readonly string[]>> = {
  'deploy/kubernetes/kvorum.yaml': [],
  'deploy/kubernetes/tls/kvorum.yaml': ['tls.secret=kvorum-tls'],
}

/** Of the chart and of what was made from it, so that a change of either is noticed without Helm. */
function digestOf(manifest: string): string {
  const hash = createHash('sha256')
  for (const file of readdirSync(CHART, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))
    .sort())
    hash.update(readFileSync(file))
  return hash.update(manifest).digest('hex')
}

const HEAD = '# Made from deploy/helm/kvorum by `npm run manifests`; change it there.\n# sha256 of both: '

export const withHead = (manifest: string): string => `${HEAD}${digestOf(manifest)}\n${manifest}`

/** Whether neither the chart nor the manifest was changed since it was made. */
export function isCurrent(text: string): boolean {
  const manifest = text.split('\n').slice(2).join('\n')
  return text === withHead(manifest)
}
