import { utf8, type StoreWrite } from '@kvorum/model'
import { MemoryEngine } from '@kvorum/storage'
import t from 'tap'
import { MetaChecksum, verifyMetaRows } from '#src/node/metaChecksum.js'
import type { Fetch } from '#src/node/rowPages.js'

const START = 7

const row = (key: string, value: string | null): StoreWrite => ({
  key: utf8(key),
  value: value === null ? null : utf8(value),
})

/** With rows from before there was a checksum, and changes since. */
async function usedStore(): Promise<{ engine: MemoryEngine; fetch: Fetch }> {
  const engine = new MemoryEngine()
  const fetch: Fetch = need => engine.fetch(need)
  await engine.batch([row('M', 'members'), row('MUann', 'reader'), row('MUbob', 'reader')], { sync: true })
  const checksum = await MetaChecksum.read(fetch, START)
  const writes = [
    row('M', 'more members'),
    row('MUbob', null),
    row('MRreader', 'a to b'),
    row('Ckey', 'value'),
  ]
  await engine.batch([...checksum.covering(writes)], { sync: true })
  return { engine, fetch }
}

t.test('the checksum follows writes and deletions', async t => {
  await t.resolves(verifyMetaRows((await usedStore()).fetch, START))
})

for (const [what, damage] of Object.entries({
  'a changed permission': row('MRreader', 'a to z'),
  'a lost user': row('MUann', null),
  'a user that is back': row('MUbob', 'reader'),
}))
  t.test(`${what} is found`, async t => {
    const { engine, fetch } = await usedStore()
    await engine.batch([damage], { sync: true })
    await t.rejects(verifyMetaRows(fetch, START), { code: 'corrupt' })
    await t.resolves(verifyMetaRows(fetch, START + 1), 'unless an older release has run since')
  })
