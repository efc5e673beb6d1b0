import { Folder, Spread } from '@kvorum/backup'
import t from 'tap'
import { placeToRead, placeToWrite } from '#src/backup/places.js'
import { backUp } from './backingUp.js'
import { record } from './fakes.js'

const SHARES = { '000001-full.db.share': '', '000001.json': '' }

t.test('one directory of shares is read as shares', async t => {
  t.type(await placeToRead(record().io, [t.testdir(SHARES)]), Spread)
})

t.test('whole files that a member wrote after --backup-parity was dropped can be read', async t => {
  const path = t.testdir({ ...SHARES, '000002-full.db': 'whole', '000002.json': '' })
  t.type(await placeToRead(record().io, [path]), Folder)
})

t.test('an empty name is not the working directory', async t => {
  const { io } = record()
  const empty = /the name of a directory is empty/
  await t.rejects(placeToWrite(io, [''], { data: null, parity: null }), empty)
  await t.rejects(placeToWrite(io, ['a', '', 'c'], { data: null, parity: 1 }), empty)
  await t.rejects(placeToRead(io, ['a', '']), empty)
})

t.test('a period that is none is quoted once', async t => {
  t.match(await backUp(0, 1, 'a', '--keep=30'), { said: /such as 30d or 12h, not "30"\.$/ })
  t.match(await backUp(0, 1, 'a', '--keep=6M'), { said: /such as 180d\.$/ })
})
