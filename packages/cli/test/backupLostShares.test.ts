import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { run } from '#src/run.js'
import { backUp } from './backingUp.js'
import { record } from './fakes.js'

t.test(
  'a backup warns about the lost shares of the files that it builds on, until they are rebuilt',
  async t => {
    const root = t.testdir()
    const paths = ['a', 'b', 'c'].map(name => join(root, name))
    await backUp(0, 1, ...paths, '--parity=1')
    rmSync(paths[0]!, { recursive: true })
    mkdirSync(paths[0]!)
    for (const revision of [2, 3])
      t.match(await backUp(revision - 1, revision, ...paths, '--parity=1'), {
        status: 0,
        said: /^Warning: 000001-full.db has lost shares.*kvorum backup verify --repair/,
      })
    await run(record().io, ['backup', 'verify', ...paths, '--repair'])
    t.strictSame(await backUp(3, 4, ...paths, '--parity=1'), { status: 0, said: '' })
  },
)
