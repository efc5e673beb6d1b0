import t from 'tap'
import { Cluster } from '../process/cluster.js'
import type { ServerProcess } from '../process/serverProcess.js'
import { holds, pause } from '../process/until.js'
import { openConsole, PICTURES, startBrowser, stateIs } from './browser.js'
import { load } from './load.js'

t.setTimeout(900_000)
t.comment(`pictures are in ${PICTURES}`)

const browser = await startBrowser()
t.teardown(() => browser.close())

t.test('a killed leader is seen at once, and when it is back', async t => {
  const cluster = await Cluster.start(t)
  await load(t, cluster)
  const times: number[] = []
  for (let round = 0; round < 6; round++) {
    const leader = await cluster.leader()
    const [follower] = cluster.others(leader)
    const opened = await openConsole(t, browser, follower!.plan.clientUrl)
    for (const node of cluster.nodes) await stateIs(opened, node, 'serving')
    await opened.page.getByText('All 3 members serve').waitFor()
    if (round === 0)
      await holds(
        'some load',
        async () => (await opened.page.locator('.chart path.s0').first().getAttribute('d'))!.length > 150,
      )
    if (round === 0) await opened.picture('cluster-healthy')
    // At another moment between two questions each time.
    await opened.page.waitForResponse('**/cluster')
    await pause(80 * round)
    const killed = performance.now()
    void leader.stop('SIGKILL')
    await stateIs(opened, leader, 'silent')
    times.push(performance.now() - killed)
    await opened.page.getByText('It does not answer').waitFor()
    await cluster.leader(cluster.others(leader))
    await opened.page.locator('.member.leads').waitFor()
    if (round === 0) await opened.picture('cluster-leader-killed')
    leader.start()
    await leader.healthy()
    await stateIs(opened, leader, 'serving')
    t.strictSame(opened.errors, [])
    t.strictSame(opened.strays, [])
    await opened.page.close()
  }
  t.comment(`seen after ${times.map(time => `${Math.round(time)} ms`).join(', ')}`)
})

t.test(
  'the member that serves the page is killed: the page says so, names the others and goes on',
  async t => {
    const cluster = await Cluster.start(t)
    const [own, other] = cluster.nodes as [ServerProcess, ServerProcess]
    const opened = await openConsole(t, browser, own.plan.clientUrl)
    await stateIs(opened, own, 'serving')
    await own.stop('SIGKILL')
    await stateIs(opened, own, 'silent')
    const { page } = opened
    await page
      .getByRole('alert')
      .filter({ hasText: `${own.plan.name} at` })
      .waitFor()
    const link = page.getByRole('alert').getByRole('link', { name: other.plan.name })
    t.equal(await link.getAttribute('href'), `${other.plan.clientUrl}/console`)
    await opened.picture('own-member-gone')
    own.start()
    await stateIs(opened, own, 'serving')
    t.equal(await page.getByRole('alert').count(), 0)
  },
)

t.test('users: nothing is shown before the log-in, and then what the user may see', async t => {
  const cluster = await Cluster.start(t, { nodes: 1, flags: ['--console=read-write'] })
  const [node] = cluster.nodes as [ServerProcess]
  const call = async (path: string, body: object): Promise<void> => {
    const answer = await fetch(`${node.plan.clientUrl}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`)
  }
  const bytes = (text: string): string => Buffer.from(text).toString('base64')
  await call('kv/put', { key: bytes('app/a'), value: bytes('1') })
  for (const name of ['root', 'ann']) await call('auth/user/add', { name, password: `of ${name}` })
  await call('auth/role/add', { name: 'root' })
  await call('auth/role/add', { name: 'app' })
  const perm = { permType: 'READ', key: bytes('app/'), range_end: bytes('app0') }
  await call('auth/role/grant', { name: 'app', perm })
  await call('auth/user/grant', { user: 'root', role: 'root' })
  await call('auth/user/grant', { user: 'ann', role: 'app' })
  await call('auth/enable', {})

  const { page, picture, errors } = await openConsole(t, browser, node.plan.clientUrl, { view: 'keys' })
  const logIn = async (name: string, password: string): Promise<void> => {
    await page.getByLabel('Name').fill(name)
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Log in' }).click()
  }
  await page.getByLabel('Name').first().waitFor()
  await picture('log-in')
  await logIn('ann', 'wrong')
  await page.getByText('The name or the password is wrong.').waitFor()
  await logIn('ann', 'of ann')
  await page.getByRole('button', { name: 'Log out ann' }).waitFor()
  await page.getByText('You do not have permission for this.').waitFor()
  t.match(await page.getByRole('alert').textContent(), 'Enter a prefix')
  await page.getByLabel('Keys that begin with').fill('app/')
  await page.keyboard.press('Enter')
  await page.getByRole('link', { name: 'app/a' }).click()
  await page.getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('dialog').getByText('do not have permission').waitFor()
  await page.keyboard.press('Escape')
  await page.reload()
  await page.getByRole('button', { name: 'Log out ann' }).click()
  await page.getByLabel('Name').first().waitFor()
  await logIn('root', 'of root')
  await page.getByRole('link', { name: 'Users', exact: true }).click()
  await page.getByText('read what begins with app/').waitFor()
  await picture('users')
  t.equal(await page.evaluate('JSON.stringify([localStorage, document.cookie]).includes("of root")'), false)
  t.strictSame(errors, [])
})
