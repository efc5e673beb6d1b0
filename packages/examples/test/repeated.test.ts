import { KvorumError } from 'kvorum'
import t from 'tap'
import { repeated } from '#src/repeated.js'

t.test('a refused retry does not hide that an earlier attempt may have been applied', async t => {
  const failures = [new KvorumError('ERR_KV_UNAVAILABLE', 'connection dropped', { outcome: 'unknown' })]
  const refusal = new KvorumError('ERR_KV_LOCK_LOST', 'the lock is no longer held')
  const write = (): Promise<never> => Promise.reject(failures.shift() ?? refusal)
  await t.rejects(repeated(write), { code: 'ERR_KV_LOCK_LOST', outcome: 'unknown' })
  await t.rejects(repeated(write), { code: 'ERR_KV_LOCK_LOST', outcome: 'notApplied' })
})
