import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { format, resolveConfig } from 'prettier'
import { dashboard } from './dashboard.js'
import { TABLES } from './tables.js'

export const ROOT = fileURLToPath(new URL('../../../../../', import.meta.url))
const GENERATED = /(<!-- `npm run docs`: (\w+) -->\n)[\s\S]*?(<!-- end -->)/g

export interface Page {
  readonly path: string
  readonly text: string
  /** With the tables that the code prints now. */
  readonly fresh: string
}

/** The pages under docs/ that have tables made from the code, and Grafana's dashboard. */
export async function generatedPages(): Promise<Page[]> {
  const paths = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.md'))
    .map(path => join(ROOT, 'docs', path))
    .sort()
  const pages: Page[] = []
  for (const path of paths) {
    const text = readFileSync(path, 'utf8')
    if (text.search(GENERATED) === -1) continue
    pages.push({ path, text, fresh: await formatted(await filled(text, path), path) })
  }
  const path = join(ROOT, 'deploy/observe/grafana/dashboard.json')
  const fresh = await formatted(JSON.stringify(dashboard()), path)
  return [...pages, { path, text: readFileSync(path, 'utf8'), fresh }]
}

async function filled(page: string, path: string): Promise<string> {
  const tables = new Map<string, string>()
  for (const [, , name = ''] of page.matchAll(GENERATED)) {
    const print = TABLES[name]
    if (print === undefined) throw new Error(`${path}: there is no table ${name}`)
    tables.set(name, await print())
  }
  return page.replaceAll(
    GENERATED,
    (_, begin: string, name: string, end: string) => `${begin}\n${tables.get(name)}\n\n${end}`,
  )
}

const formatted = async (text: string, path: string): Promise<string> =>
  format(text, { ...(await resolveConfig(path)), filepath: path })
