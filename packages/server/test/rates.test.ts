import t from 'tap'
import { pointRange, utf8 } from '@kvorum/model'
import type { Requirement } from '@kvorum/placement'
import { Rates } from '#src/edge/rates.js'
import { refusal, run } from './configuration.js'
import { running } from './harness.js'

const reading = (key: string): Requirement => ({
  kind: 'keys',
  reads: [pointRange(utf8(key))],
  writes: [],
  leases: false,
})

const configured = (text: string) => run([`--rate-limits=${text}`]).config.rates

t.test('calls are counted by user and by prefix, and a refused one nowhere', async t => {
  let now = 0
  const rates = new Rates(configured('user:ann=2,prefix:logs/=3'), () => now)
  t.ok(rates.take('ann', reading('logs/a')))
  t.ok(rates.take('ann', reading('logs/a')))
  t.notOk(rates.take('ann', reading('logs/a')), 'her limit is reached')
  t.notOk(rates.take('ann', reading('other')))
  t.ok(rates.take('bob', reading('logs/b')), 'the refused call left one')
  t.notOk(rates.take('bob', reading('logs/b')))
  t.ok(rates.take(null, reading('other')))
  now = 500
  t.ok(rates.take('ann', reading('logs/a')), 'half a second later there is one again')
  t.notOk(rates.take('ann', reading('logs/a')))
  now = 60_000
  for (let i = 0; i < 2; i++) t.ok(rates.take('ann', reading('other')))
  t.notOk(rates.take('ann', reading('other')), 'no more than for a second is kept')
  t.ok(rates.take('ann', { kind: 'root' }), 'only calls about keys count')
})

t.test('a limit that makes no sense is refused', async t => {
  for (const wrong of ['app=5', 'user:=5', 'user:app=0', 'prefix:a=1.5', 'user:app=99999999'])
    t.match(refusal([`--rate-limits=${wrong}`]), `not "${wrong}".`)
  t.same(configured(''), [])
  t.same(configured('user : app = 5,prefix: /a = 7 / s'), configured('user:app=5,prefix:/a=7'))
  t.match(configured('User:app=5/s'), [{ user: 'app', perSecond: 5 }])
})

t.test('too many calls below a prefix are refused, and others are answered', async t => {
  await using server = await running(['--rate-limits=prefix:logs/=2'])
  const get = async (key: string): Promise<number> => (await fetch(`${server.url}/kv/${key}`)).status
  const statuses = await Promise.all(Array.from({ length: 50 }, () => get('logs/a')))
  t.same(new Set(statuses), new Set([404, 429]))
  t.equal(await get('other'), 404)
})
