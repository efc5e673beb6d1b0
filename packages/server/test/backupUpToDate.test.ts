import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t from 'tap'
import { Folder, takePiece } from '@kvorum/backup'
import { running, until } from './harness.js'

t.test('before a backup, a member catches up with users and roles as well as with keys', async t => {
  await using rig = await running([`--backup-dirs=${t.testdir()}`, '--backup-interval=1s'])
  const { node } = rig
  const askedBeforeHolds: string[][] = []
  node.holdState = () => {
    askedBeforeHolds.push(node.seen.splice(0).map(({ request }) => request.kind))
    return Promise.resolve(null)
  }
  await until(() => askedBeforeHolds.length > 0, 'a backup to begin')
  t.strictSame([...new Set(askedBeforeHolds[0])].sort(), ['barrier', 'read'])
})

t.test("a member reads no data for a directory that holds another cluster's backup", async t => {
  const directory = t.testdir()
  await backUpOtherCluster(join(directory, 'a'))
  const warnings: string[] = []
  const warn = (facts: object): void => void warnings.push(JSON.stringify(facts))
  const logger = { debug: () => {}, info: () => {}, warn, error: () => {}, fatal: () => {} }
  await using rig = await running(['--name=a', `--backup-dirs=${directory}`, '--backup-interval=1s'], {
    logger,
  })
  const holds = t.capture(rig.node, 'holdState', () => Promise.resolve(null))
  await until(() => warnings.some(each => each.includes('reason')), 'a backup to fail')
  t.match(warnings.join(), /holds a backup of cluster c1, but this is cluster cafe. Use another directory/)
  t.equal(holds().length, 0)
  const metrics = await fetch(`${rig.url}/metrics`)
  t.match(await metrics.text(), /^kvorum_backup_failing 1$/m)
  const report = await fetch(`${rig.url}/cluster`)
  t.match(await report.text(), /"backupFailed".*Its last backup failed: .*holds a backup of cluster c1/)
})

async function backUpOtherCluster(path: string): Promise<void> {
  const content = Buffer.concat([
    Buffer.alloc(4096),
    createHash('sha256').update(Buffer.alloc(4096)).digest(),
  ])
  await takePiece({
    ...{ place: new Folder(path), full: true, disguise: null, now: () => 1, warn: () => {} },
    fetch: async () => ({
      ...{ cluster: 'c1', file: '', since: 0, revision: 1, bytes: content.length, whole: true, times: [] },
      fingerprints: { since: '', revision: '' },
      blobs: Readable.from([content]),
      close: async () => {},
    }),
  })
}
