import t from 'tap'
import type { ServerProcess } from '../process/serverProcess.js'
import { slowDisk } from '../process/slowDisk.js'
import { Cluster } from '../process/cluster.js'
import { kvorum, succeeds } from '../process/realEtcd.js'
import { fill, free, skipWithoutMounts, startOnSmallDisks } from '../process/smallDisks.js'
import { openConsole, PICTURES, startBrowser, stateIs } from './browser.js'
import { load } from './load.js'

t.setTimeout(600_000)
t.comment(`pictures are in ${PICTURES}`)

const browser = await startBrowser()
t.teardown(() => browser.close())

t.test('the disk of a member is full, and has room again', { skip: skipWithoutMounts }, async t => {
  const cluster = await startOnSmallDisks(t)
  await load(t, cluster)
  const leader = await cluster.leader()
  const [other] = cluster.others(leader) as [ServerProcess]
  const opened = await openConsole(t, browser, other.plan.clientUrl)
  const { page, errors, lightAndDark } = opened
  await page.getByText('All 3 members serve').waitFor()

  fill(leader)
  const notice = page.getByRole('listitem').filter({ hasText: `${leader.plan.name}: Its disk is full` })
  await notice.getByText('Free some space').waitFor()
  await stateIs(opened, leader, 'notReady')
  await page.getByText('2 of 3 members serve; ').waitFor()
  t.not(await cluster.leader(cluster.others(leader)), leader)
  await page.getByText('This node still votes and serves reads').waitFor()
  await lightAndDark('full-disk')
  await page.getByRole('link', { name: 'Members', exact: true }).click()
  await page.getByRole('region', { name: leader.plan.name }).getByText('not ready').waitFor()
  await lightAndDark('full-disk-members')
  await page.getByRole('link', { name: 'Overview', exact: true }).click()

  free(leader)
  await stateIs(opened, leader, 'serving')
  await notice.waitFor({ state: 'detached' })
  t.strictSame(errors, [])
})

t.test('a shard is split under load', async t => {
  const cluster = await Cluster.start(t)
  await load(t, cluster)
  const opened = await openConsole(t, browser, cluster.endpoints[0]!)
  const { page, errors, lightAndDark } = opened
  await page.getByText('All 3 members serve').waitFor()
  // No data is copied: with quick disks it would be over before anybody sees it.
  const mend = cluster.nodes.map(node => slowDisk(t, node, 1_000))
  const split = kvorum(
    'shard',
    'split',
    '--at=orders/3',
    `--endpoints=${cluster.endpoints.join()}`,
    '--command-timeout=60s',
  )
  await page.getByText('Shard 1 is being split').waitFor()
  await lightAndDark('split')
  await page.getByRole('link', { name: 'Shards', exact: true }).first().click()
  await page.getByRole('cell', { name: 'being split' }).waitFor()
  await lightAndDark('split-shards')
  for (const each of mend) await each()
  await succeeds(t, split, 'kvorum shard split')
  await page.getByText('2 shards').waitFor()
  await lightAndDark('split-over')
  t.strictSame(errors, [])
})
