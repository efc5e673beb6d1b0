import { runInNewContext } from 'node:vm'
import t from 'tap'
import { isError } from '@kvorum/model'

t.test('errors are recognised, whichever context made them', async t => {
  for (const error of [new Error('a'), runInNewContext('new TypeError("b")'), AbortSignal.abort().reason])
    t.ok(isError(error))
  for (const other of [null, undefined, 'text', { message: 'c' }, Error]) t.notOk(isError(other))
})
