import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SILENT } from '@kvorum/server'
import { tendStrays } from '#src/node/logStrays.js'

t.test('in a wal directory only unfinished copies of logs are removed', async t => {
  const kept = { 'log-aB3dEf': {}, upload: { file: 'mine' }, 'upload.unfinished': '', '.unfinished': '' }
  const directory = t.testdir({
    wal: { ...kept, 'log-x7Yz01': {}, 'log-x7Yz01.unfinished': '' },
    log: t.fixture('symlink', 'wal/log-aB3dEf'),
  })
  await tendStrays(join(directory, 'log'), SILENT)
  t.strictSame(readdirSync(join(directory, 'wal')).sort(), Object.keys(kept).sort())
})
