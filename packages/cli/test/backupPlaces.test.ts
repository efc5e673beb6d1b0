import { Folder, Spread } from '@kvorum/backup'
import t from 'tap'
import { placeToRead } from '#src/backup/places.js'
import { record } from './fakes.js'

const SHARES = { '000001-full.db.share': '', '000001.json': '' }

t.test('one directory of shares is read as shares', async t => {
  t.type(await placeToRead(record().io, [t.testdir(SHARES)]), Spread)
})

t.test('whole files that a member wrote after --backup-parity was dropped can be read', async t => {
  const path = t.testdir({ ...SHARES, '000002-full.db': 'whole', '000002.json': '' })
  t.type(await placeToRead(record().io, [path]), Folder)
})
