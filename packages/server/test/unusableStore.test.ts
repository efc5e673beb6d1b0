import t from 'tap'
import { SILENT } from '@kvorum/server'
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
