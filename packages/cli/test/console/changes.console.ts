import type { Route } from 'playwright-core'
import t from 'tap'
import { connect } from '@kvorum/client'
import { Cluster } from '../process/cluster.js'
import { openConsole, startBrowser } from './browser.js'

t.setTimeout(600_000)

const browser = await startBrowser()
t.teardown(() => browser.close())

t.test('keys are written, changed and deleted, and their history is there until it is compacted', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  const { page, errors, picture } = await openConsole(t, browser, url, { view: 'keys' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const shows = (value: string): Promise<void> => page.locator('pre', { hasText: value }).waitFor()

  await page.getByRole('link', { name: 'New key' }).click()
  await page.getByLabel('Key', { exact: true }).fill('app/config')
  await page.getByLabel('Value').fill('one')
  await button('Save').click()
  await shows('one')
  t.equal((await db.get('app/config'))?.text(), 'one')

  await button('Change').click()
  await page.getByLabel('Value').fill('{"two":2}')
  await button('Save').click()
  await page.getByText('Version 2').waitFor()
  t.equal((await db.get('app/config'))?.text(), '{"two":2}')

  await button('Change').click()
  await db.put('app/config', 'three')
  await page.getByLabel('Value').fill('mine')
  await button('Save').click()
  await page.getByText('Somebody else has changed this key').waitFor()
  t.equal((await db.get('app/config'))?.text(), 'three', 'nobody is overwritten')
  await button('Cancel').click()
  await button('Newest').click()
  await shows('three')

  await button('Version before').click()
  await shows('"two": 2')
  await button('Version before').click()
  await shows('one')
  await picture('history')
  await button('Version before').click()
  await page.getByText('There was no such key at revision').waitFor()

  const { modRevision } = (await db.get('app/config'))!
  await db.compact(modRevision)
  await button('Newest').click()
  await shows('three')
  await button('Version before').click()
  await page.getByText('has been compacted').waitFor()
  await button('Newest').click()

  await button('Delete').click()
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await page.getByText('There are no keys').waitFor()
  t.equal(await db.get('app/config'), null)
  t.strictSame(errors, [])
})

t.test('a lease is revoked with its keys, and an alarm is switched off', async t => {
  const cluster = await Cluster.start(t, {
    nodes: 1,
    flags: ['--console=read-write', `--quota-backend-bytes=${4 * 1024 * 1024}`],
  })
  const url = cluster.endpoints[0]!
  await fetch(`${url}/kv/session/a?ttl=600`, { method: 'PUT', body: 'x' })
  const { page, errors, lightAndDark } = await openConsole(t, browser, url, { view: 'leases' })
  await page.getByRole('link', { name: 'session/a' }).waitFor()
  await page.getByRole('button', { name: 'Revoke' }).click()
  await page.getByText('This deletes 1 key.').waitFor()
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click()
  await page.getByText('0 leases').waitFor()
  t.equal((await fetch(`${url}/kv/session/a`)).status, 404)

  const fill = async (): Promise<number> =>
    (await fetch(`${url}/kv/filler`, { method: 'PUT', body: 'x'.repeat(500_000) })).status
  while ((await fill()) !== 507);
  await page.getByRole('link', { name: 'Overview', exact: true }).click()
  const notice = page.getByRole('listitem').filter({ hasText: 'Writes are refused: n1' })
  await notice.waitFor()
  await page.getByText('The member serves; 1 problem').waitFor()
  await lightAndDark('full-quota')
  const { revision } = (await (await fetch(`${url}/kv/?prefix&keys`)).json()) as { revision: number }
  await fetch(`${url}/v3/kv/compaction`, {
    method: 'POST',
    body: JSON.stringify({ revision, physical: true }),
  })
  await notice.getByRole('button', { name: 'Switch alarm off' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Switch alarm off' }).click()
  await notice.waitFor({ state: 'detached' })
  t.equal(await fill(), 204, 'there is room again')
  t.strictSame(errors, [])
})

t.test('read-only, it offers no changes', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const url = cluster.endpoints[0]!
  await fetch(`${url}/kv/a?ttl=600`, { method: 'PUT', body: 'x' })
  const { page } = await openConsole(t, browser, url, { view: 'keys?new=1&key=a' })
  await page.locator('pre', { hasText: 'x' }).waitFor()
  for (const name of ['Change', 'Delete', 'Save'])
    t.equal(await page.getByRole('button', { name, exact: true }).count(), 0, name)
  await page.getByRole('link', { name: 'Leases', exact: true }).click()
  await page.getByRole('link', { name: 'a', exact: true }).waitFor()
  t.equal(await page.getByRole('button', { name: 'Revoke' }).count(), 0)
})

t.test('unsaved text is discarded only after a confirmation', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  await fetch(`${url}/kv/a`, { method: 'PUT', body: 'stored' })
  const { page, errors } = await openConsole(t, browser, url, { view: 'keys?key=a' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  let [questions, agrees] = [0, false]
  page.on('dialog', dialog => {
    questions++
    void (agrees ? dialog.accept() : dialog.dismiss())
  })

  await button('Change').click()
  await page.getByLabel('Value').fill('typed')
  for (const [at, name] of ['Newest', 'Version before', 'Go'].entries()) {
    await button(name).click()
    if (!t.equal(questions, at + 1, `${name} asks first`)) return
    t.equal(await page.getByLabel('Value').inputValue(), 'typed')
  }

  agrees = true
  await fetch(`${url}/kv/a`, { method: 'PUT', body: 'newer' })
  await button('Newest').click()
  await page.locator('textarea', { hasText: 'newer' }).waitFor()
  t.equal(await page.getByLabel('Value').inputValue(), 'newer')
  await button('Version before').click()
  await page.locator('pre', { hasText: 'stored' }).waitFor()
  t.equal(questions, 4, 'unchanged text needs no confirmation')
  t.strictSame(errors, [])
})

t.test('"Read again" also refreshes the leases that are already listed', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  const lease = await db.lease(600)
  await db.put('first', '', { lease })
  const { page } = await openConsole(t, browser, cluster.endpoints[0]!, { view: 'leases' })
  await page.getByRole('link', { name: 'first' }).waitFor()
  await db.put('second', '', { lease })
  await page.getByRole('button', { name: 'Read again' }).click()
  await page.getByRole('link', { name: 'second' }).waitFor()
  await page.getByRole('row', { name: 'second' }).getByRole('button', { name: 'Revoke' }).click()
  t.match(await page.getByRole('dialog').textContent(), 'This deletes 2 keys.')
})

t.test('unsaved text is still there after following a link', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  for (const key of ['a', 'b']) await fetch(`${url}/kv/${key}`, { method: 'PUT', body: `stored ${key}` })
  const { page, errors } = await openConsole(t, browser, url, { view: 'keys?key=a' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).click()
  const value = page.getByRole('textbox', { name: 'Value' })
  const asksBeforeClosing = (): Promise<boolean> =>
    page.evaluate("!dispatchEvent(new Event('beforeunload', { cancelable: true }))")

  await button('Change').click()
  await value.fill('typed')
  await follow('b')
  await page.locator('pre', { hasText: 'stored b' }).waitFor()
  if (!t.ok(await asksBeforeClosing())) return
  await fetch(`${url}/kv/a`, { method: 'PUT', body: 'newer' })
  await follow('a')
  t.equal(await value.inputValue(), 'typed')
  await button('Save').click()
  await page.getByText('Somebody else has changed this key').waitFor()

  await follow('New key')
  await page.getByLabel('Key', { exact: true }).fill('c')
  await value.fill('for c')
  await fetch(`${url}/kv/a`, { method: 'DELETE' })
  await follow('a')
  await page.getByText('There is no such key now.').waitFor()
  await page.locator('pre', { hasText: 'typed' }).waitFor()
  page.once('dialog', dialog => void dialog.accept())
  await button('Newest').click()

  await follow('New key')
  await button('Save').click()
  await page.locator('pre', { hasText: 'for c' }).waitFor()
  t.equal(await (await fetch(`${url}/kv/c`)).text(), 'for c')
  t.notOk(await asksBeforeClosing())
  t.strictSame(errors, [])
})

t.test('unsaved text survives the end of a token, but another user does not get it', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  const call = async (path: string, body: object, headers = {}): Promise<unknown> =>
    (await fetch(`${url}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body), headers })).json()
  await fetch(`${url}/kv/a`, { method: 'PUT', body: 'stored' })
  await call('role/add', { name: 'root' })
  for (const name of ['root', 'ann']) {
    await call('user/add', { name, password: 'secret' })
    await call('user/grant', { user: name, role: 'root' })
  }
  await call('enable', {})
  const endTokenOfAnn = async (): Promise<void> => {
    const { token } = (await call('authenticate', { name: 'root', password: 'secret' })) as { token: string }
    await call('user/changepw', { name: 'ann', password: 'secret' }, { authorization: token })
  }
  const { page } = await openConsole(t, browser, url, { view: 'keys?key=a' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const value = page.getByRole('textbox', { name: 'Value' })
  const logIn = async (name: string): Promise<void> => {
    await page.locator('main > form.login').waitFor()
    await page.getByLabel('Name').fill(name)
    await page.getByLabel('Password').fill('secret')
    await button('Log in').click()
    await button('Change').or(button('Save')).waitFor()
  }

  await logIn('ann')
  await button('Change').click()
  await value.fill('typed')
  await endTokenOfAnn()
  await logIn('ann')
  if (!t.equal(await value.count(), 1)) return
  t.equal(await value.inputValue(), 'typed')
  await endTokenOfAnn()
  await logIn('root')
  t.equal(await value.count(), 0)

  await button('Change').click()
  await value.fill('typed')
  page.once('dialog', dialog => void dialog.accept())
  await button('Log out root').click()
  await logIn('root')
  t.equal(await value.count(), 0, 'logging out discards it')
})

t.test('the editor does not take over a newer value that it would change', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  const { page } = await openConsole(t, browser, url, { view: 'keys' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  for (const [name, body] of Object.entries({ lines: 'one\r\ntwo', binary: Uint8Array.of(0xff) })) {
    await fetch(`${url}/kv/${name}`, { method: 'PUT', body: 'text' })
    await page.goto(`${url}/console#/keys?key=${name}`)
    await button('Change').click()
    await fetch(`${url}/kv/${name}`, { method: 'PUT', body })
    await button('Newest').click()
    await page.getByText('Version 2').waitFor()
    t.equal(await button('Save').or(button('Change')).count(), 0, name)
  }
})

t.test('a list of keys whose revision has been compacted starts over', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  const db = await connect({ endpoints: cluster.endpoints })
  t.teardown(() => db.close())
  await Promise.all(Array.from({ length: 201 }, (_, at) => db.put(`k${100 + at}`, '')))
  const { page } = await openConsole(t, browser, url, { view: 'keys' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  await button('Next keys').click()
  await page.getByRole('link', { name: 'k300' }).waitFor()
  t.equal(await button('Read again').count(), 0, 'it would read the same revision')
  await button('First keys').click()
  await page.getByRole('link', { name: 'k100' }).waitFor()
  await db.compact((await db.put('added', '')).revision)
  await button('Next keys').click()
  await button('Try again').click()
  await page.getByRole('link', { name: 'added' }).waitFor()
})

t.test('a change without a response is not reported as one that did not happen', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  await fetch(`${url}/kv/a`, { method: 'PUT', body: 'stored' })
  const { page } = await openConsole(t, browser, url, { view: 'keys?key=a' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const problemOf = async (reason: string): Promise<string | null> => {
    await button('Save').click()
    return page.getByRole('alert').filter({ hasText: reason }).textContent()
  }
  const refuse = (status: number, message: string) =>
    page.route('**/kv/txn', route => route.fulfill({ status, json: { message } }))
  await button('Change').click()
  await page.route('**/kv/txn', route => route.abort())
  t.match(await problemOf('not responding'), 'may still take effect')
  await refuse(503, 'etcdserver: request timed out')
  t.match(await problemOf('timed out'), 'may still take effect')
  await refuse(400, 'etcdserver: request is too large')
  t.equal(await problemOf('too large'), 'Request is too large.')
})

t.test('nothing can be typed that a slow save would discard', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const url = cluster.endpoints[0]!
  const { page } = await openConsole(t, browser, url, { view: 'keys?new=1&prefix=a' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const value = page.getByRole('textbox', { name: 'Value' })
  for (const text of ['created', 'changed']) {
    const held = new Promise<Route>(resolve => void page.route('**/kv/txn', resolve, { times: 1 }))
    await value.fill(text)
    await button('Save').click()
    const route = await held
    t.equal(await value.isEditable(), false, text)
    t.equal(await button('Save').isEnabled(), false)
    await route.continue()
    await page.locator('pre', { hasText: text }).waitFor()
    await button('Change').click()
  }
})
