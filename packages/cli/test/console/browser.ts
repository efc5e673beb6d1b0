import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { chromium, type Browser, type BrowserContextOptions, type Page } from 'playwright-core'
import type { Test } from 'tap'
import type { ClusterEvent, ClusterReport } from '@kvorum/model'
import type { ServerProcess } from '../process/serverProcess.js'
import { DEADLINE_MS } from '../process/until.js'

const found = (name: string): string => spawnSync('which', [name], { encoding: 'utf8' }).stdout.trim()

/** Debian's, or the one that KVORUM_TEST_BROWSER names. */
export function startBrowser(): Promise<Browser> {
  const executablePath = process.env['KVORUM_TEST_BROWSER'] ?? (found('chromium') || found('google-chrome'))
  if (executablePath === '')
    throw new Error('There is no chromium on the PATH: apt-get install chromium, or set KVORUM_TEST_BROWSER')
  return chromium.launch({ executablePath })
}

/** Where the pictures go; they stay for whoever wants to look. */
export const PICTURES = process.env['KVORUM_TEST_PICTURES'] ?? mkdtempSync(join(tmpdir(), 'kvorum-console-'))
mkdirSync(PICTURES, { recursive: true })

export interface Opened {
  readonly page: Page
  /** Errors of the page's script, and what its policy refused. */
  readonly errors: string[]
  /** Requests that left the server that the page is from. */
  readonly strays: string[]
  readonly picture: (name: string) => Promise<void>
  /** Two pictures of the same. */
  readonly lightAndDark: (name: string) => Promise<void>
}

export async function openConsole(
  t: Test,
  browser: Browser,
  url: string,
  options: BrowserContextOptions & { readonly view?: string } = {},
  prepare: (page: Page) => Promise<void> = () => Promise.resolve(),
): Promise<Opened> {
  const { view = '', ...contextOptions } = options
  const context = await browser.newContext({ viewport: { width: 1200, height: 900 }, ...contextOptions })
  t.teardown(() => context.close())
  context.setDefaultTimeout(DEADLINE_MS)
  const page = await context.newPage()
  const errors: string[] = []
  const strays: string[] = []
  page.on('pageerror', error => errors.push(String(error)))
  page.on('console', message => {
    // Whatever is refused or not there is told here, too; the page says so itself.
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      errors.push(message.text())
  })
  page.on('request', request => {
    if (!request.url().startsWith(url) && !/^(data|blob):/.test(request.url())) strays.push(request.url())
  })
  await prepare(page)
  await page.goto(`${url}/console#/${view}`)
  const picture = async (name: string): Promise<void> =>
    void (await page.screenshot({ path: join(PICTURES, `${name}.png`) }))
  const lightAndDark = async (name: string): Promise<void> => {
    for (const colorScheme of ['dark', 'light'] as const) {
      await page.emulateMedia({ colorScheme })
      await picture(`${name}-${colorScheme}`)
    }
  }
  return { page, errors, strays, picture, lightAndDark }
}

/** Until the page shows the member so. */
export const stateIs = ({ page }: Opened, { plan }: ServerProcess, state: string): Promise<void> =>
  page.locator(`[data-member="${plan.name}"][data-state="${state}"]`).waitFor()

/** The server's own page, with these reports in place of its own. */
export const answering =
  (report: () => ClusterReport, events: () => readonly ClusterEvent[] = () => []) =>
  async (page: Page): Promise<void> => {
    await page.route('**/cluster', route => route.fulfill({ json: report() }))
    await page.route('**/cluster/events?*', route =>
      route.fulfill({ json: { events: events(), silent: [] } }),
    )
  }
