import t from 'tap'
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
