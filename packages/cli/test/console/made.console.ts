import t from 'tap'
import { Cluster } from '../process/cluster.js'
import { holds } from '../process/until.js'
import { answering, openConsole, PICTURES, startBrowser } from './browser.js'
import { eventOf, findingOf, reportOf, shardsOf } from './reports.js'

t.setTimeout(600_000)
t.comment(`pictures are in ${PICTURES}`)

const browser = await startBrowser()
t.teardown(() => browser.close())
/** It serves the page; what the cluster looks like, each test makes up. */
const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
const url = cluster.endpoints[0]!

const EVENTS = [
  eventOf(1, 'process', 'The process has started', { facts: { version: '0.1.0' } }),
  eventOf(2, 'election', 'It leads shard 1', { facts: { shard: 1, term: 2 } }),
  eventOf(3, 'disk', 'A write took 812 ms', { level: 'warn', member: 'other', memberName: 'n2' }),
]

const FULL = findingOf('quotaFull', 'Writes are refused: n2 reached the quota.')

const PHONE = { viewport: { width: 360, height: 740 }, deviceScaleFactor: 2 }
const DARK = { colorScheme: 'dark' } as const

t.test('a healthy cluster: light, dark and on a phone, and nothing from elsewhere', async t => {
  for (const [name, options] of [
    ['light', {}],
    ['dark', DARK],
    ['phone', PHONE],
  ] as const) {
    let at = 0
    const prepare = answering(
      () => reportOf({}, at++),
      () => EVENTS,
    )
    const { page, errors, strays, picture } = await openConsole(t, browser, url, options, prepare)
    await page.getByText('All 3 members serve').waitFor()
    for (const member of ['n1', 'n2', 'n3'])
      await page.getByRole('link', { name: new RegExp(`^${member}, serving, `) }).waitFor()
    await page.getByText('A write took 812 ms').waitFor()
    await holds('some seconds of load', () => at > 5)
    await picture(`healthy-${name}`)
    for (const view of ['Members', 'Shards', 'Events', 'Keys', 'Leases', 'Users']) {
      await page.getByRole('link', { name: view, exact: true }).first().click()
      await page.getByRole('heading', { name: view, exact: true, level: 1 }).waitFor()
      await page.getByText('Reading…').first().waitFor({ state: 'detached' })
      const wide = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
      t.equal(wide, 0, `${view} fits the width: ${name}`)
      await picture(`${view.toLowerCase()}-${name}`)
    }
    t.strictSame(errors, [], 'no errors')
    t.strictSame(strays, [], 'no request leaves the member')
  }
})

t.test('a thousand shards: few rows exist, all can be reached and found', async t => {
  const report = reportOf({ shards: shardsOf(1000) })
  const options = { view: 'shards' }
  const { page, errors, picture } = await openConsole(
    t,
    browser,
    url,
    options,
    answering(() => report),
  )
  await page.getByText('1,000 shards').waitFor()
  const rows = page.getByRole('table', { name: 'Shards' }).getByRole('row')
  t.ok((await rows.count()) < 60, `${await rows.count()} rows`)
  await page.getByRole('table', { name: 'Shards' }).focus()
  await page.keyboard.press('End')
  await page.getByText('the last key').waitFor()
  t.ok((await rows.count()) < 60, `${await rows.count()} rows at the end`)
  await page.getByLabel('Find').fill('customers/0500')
  await page.getByText('2 of 1,000 shards').waitFor()
  t.equal(await rows.count(), 3, 'the two with that border')
  await picture('thousand-shards')
  t.strictSame(errors, [])
})

t.test('what members, keys and values have in them stays text', async t => {
  const nasty = '<img src=x onerror=alert(1)><script>alert(2)</script>'
  const put = await fetch(`${url}/kv/${encodeURIComponent(nasty)}`, { method: 'PUT', body: nasty })
  t.equal(put.status, 201)
  const prepare = answering(
    () => reportOf({ findings: [findingOf('slowDisk', nasty, { member: nasty, next: nasty })] }),
    () => [eventOf(1, 'other', nasty, { memberName: nasty, facts: { nasty } })],
  )
  const { page, errors, picture } = await openConsole(t, browser, url, {}, prepare)
  page.on('dialog', dialog => {
    t.fail('a script ran')
    void dialog.dismiss()
  })
  await page.getByRole('listitem').filter({ hasText: nasty }).first().waitFor()
  await page.getByRole('link', { name: 'Keys', exact: true }).click()
  await page.getByRole('link', { name: nasty }).click()
  await page.locator('pre', { hasText: nasty }).waitFor()
  t.equal(await page.locator('img').count(), 0)
  t.equal(await page.locator('script').count(), 1, 'its own')
  await picture('nasty')
  t.strictSame(errors, [])
})

t.test('everything is within reach of the keyboard', async t => {
  const prepare = answering(() => reportOf({ alarms: ['NOSPACE'], findings: [FULL] }))
  const { page } = await openConsole(t, browser, url, {}, prepare)
  const switchOff = page.getByRole('button', { name: 'Switch alarm off' }).first()
  await switchOff.waitFor()
  const focused = (): Promise<string> =>
    page.evaluate('document.activeElement.getAttribute("aria-label") ?? document.activeElement.textContent')
  const met: string[] = []
  for (let at = 0; at < 20; at++) {
    await page.keyboard.press('Tab')
    met.push(await focused())
    const outline = await page.evaluate('getComputedStyle(document.activeElement).outlineStyle')
    t.not(outline, 'none', `${met.at(-1)}: the focus can be seen`)
    if (met.at(-1) === 'n3, serving, follower') break
  }
  t.strictSame(met.slice(0, 13), [
    'Skip to content',
    'kvorum',
    'Colours',
    'Overview',
    'Members',
    'Shards',
    'Events',
    'Keys',
    'Leases',
    'Users',
    'Switch alarm off',
    'n1, serving, follower',
    'n2, serving, leader',
  ])
  await switchOff.focus()
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor()
  t.equal(await focused(), 'Cancel', 'what changes nothing is chosen first')
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'hidden' })
  t.equal(await focused(), 'Switch alarm off', 'and one is back where one was')
})

t.test('while nobody looks at the page, it asks nothing', async t => {
  let asked = 0
  const { page } = await openConsole(t, browser, url, {}, async page => {
    await page.clock.install()
    await answering(() => reportOf({}, asked++))(page)
  })
  const look = (isHidden: boolean): Promise<unknown> =>
    page.evaluate(
      `Object.defineProperty(document, 'hidden', { configurable: true, value: ${isHidden} })
       document.dispatchEvent(new Event('visibilitychange'))`,
    )
  await page.getByText('All 3 members serve').waitFor()
  await look(true)
  await page.clock.runFor(2000)
  const before = asked
  await page.clock.runFor(60_000)
  t.equal(asked, before)
  await look(false)
  await holds('a question at once', () => asked > before)
})

t.test('after thousands of updates the page is no larger than after hundreds', async t => {
  let asked = 0
  let events = 0
  const shards = shardsOf(100)
  const prepare = answering(
    () => reportOf({ shards }, asked++),
    () => Array.from({ length: 50 }, () => eventOf(events++, 'election', 'It leads another shard')),
  )
  const { page, errors } = await openConsole(t, browser, url, {}, async page => {
    await page.clock.install()
    await prepare(page)
  })
  const devTools = await page.context().newCDPSession(page)
  const pass = async (reports: number): Promise<{ bytes: number; nodes: number }> => {
    const wanted = asked + reports
    while (asked < wanted) await page.clock.runFor(1000)
    await devTools.send('HeapProfiler.collectGarbage')
    const { usedSize } = await devTools.send('Runtime.getHeapUsage')
    const { nodes } = await devTools.send('Memory.getDOMCounters')
    return { bytes: usedSize, nodes }
  }
  const early = await pass(400)
  const late = await pass(2000)
  t.comment(
    `after 400 reports ${early.bytes} bytes and ${early.nodes} nodes, after 2400 ${late.bytes} and ${late.nodes}`,
  )
  t.ok(late.bytes < early.bytes * 1.25 + 500_000, 'memory')
  t.ok(late.nodes < early.nodes * 1.25 + 500, 'nodes')
  t.strictSame(errors, [])
})
