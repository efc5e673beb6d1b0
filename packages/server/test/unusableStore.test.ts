import { join } from 'node:path'
import t from 'tap'
import { SILENT } from '@kvorum/server'
import { LevelEngine } from '@kvorum/storage'
import { replacedStores, setUnusableAside } from '#src/replacement/unusableStore.js'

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
