import t from 'tap'
import { Steps } from '#src/steps.js'

t.test('an error names every failure in order, each with the step in which its work began', async t => {
  const steps = new Steps()
  const first = new Error('timed out')
  let failPut = (): void => undefined
  let put: Promise<unknown> = Promise.resolve()
  const one = await steps.take('split 1', async () => {
    put = steps.beside('a put', () => new Promise((_, reject) => (failPut = () => reject(first))))
    return 1
  })
  t.equal(one, 1)
  t.doesNotThrow(() => steps.check(() => 'logs'))
  await steps.take('split 2', async () => {
    failPut()
    await put
    throw new Error('did not end')
  })
  t.equal(await steps.take('split 3', async () => 3), null, 'later steps are left out')
  t.throws(() => steps.check(() => 'logs'), {
    message: /^split 1: a put failed after \d+ ms: Error: timed out\nsplit 2: the step .*did not end\nlogs$/,
    cause: first,
  })
})
