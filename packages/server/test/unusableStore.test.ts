import { join } from 'node:path'
import t from 'tap'
import { REFUSAL_SENTENCES } from '@kvorum/node'
import { SILENT, type NodeSetup } from '@kvorum/server'
import { LevelEngine } from '@kvorum/storage'
import { replacedStores, setUnusableAside } from '#src/replacement/unusableStore.js'
import { FakeNode } from './fakeNode.js'
import { running } from './harness.js'

t.test("a user's files are not taken for stores that were set aside", async t => {
  const dataDir = t.testdir({
    'store-0': { UNUSABLE: '' },
    'replaced-disk.txt': '',
    'replaced-settings.yaml': '',
    'replaced-certificates': {},
  })
  t.same(replacedStores(dataDir), [])
  await setUnusableAside(dataDir, SILENT)
  t.equal(replacedStores(dataDir).length, 1)
})

t.test('a store is not set aside while a member has it open', async t => {
  const dataDir = t.testdir({ 'store-0': { UNUSABLE: '' } })
  const engine = await LevelEngine.open(join(dataDir, 'store-0', 'state'))
  await t.rejects(setUnusableAside(dataDir, SILENT), { name: 'StartError', message: /^Another process/ })
  t.same(replacedStores(dataDir), [])
  await engine.close()
  await setUnusableAside(dataDir, SILENT)
  t.equal(replacedStores(dataDir).length, 1)
})

t.test('a member that cannot mark its store as unusable stops, and says why', async t => {
  const setups: NodeSetup[] = []
  const reasons: string[] = []
  // The fake node creates no store, so there is no folder for the mark.
  await using _ = await running(['--auto-replace'], {
    createNode: setup => {
      setups.push(setup)
      return Promise.resolve(new FakeNode())
    },
    fatal: reason => void reasons.push(reason),
    again: reason => void t.fail(reason),
  })
  t.doesNotThrow(() => setups[0]!.fatal(REFUSAL_SENTENCES.olderDirectory))
  t.match(reasons, [/^This member has to be replaced, but .*UNUSABLE cannot be written \(ENOENT\)/])
})
