import { simulate } from 'kvorum/testing'
import t from 'tap'
import { RateLimiter } from '#src/rateLimiter.js'

const OPTIONS = { limit: 5, windowSeconds: 10 }

t.test('all processes together let through as many as they may', async t => {
  await simulate({ seed: 1 }, async ({ connect, clock }) => {
    const limiters = Array.from({ length: 4 }, () => new RateLimiter(connect(), OPTIONS))
    const ask = (client: string) =>
      Promise.all(limiters.flatMap(each => [each.take(client), each.take(client)]))
    const verdicts = await ask('10.0.0.7')
    t.equal(verdicts.filter(({ allowed }) => allowed).length, 5)
    t.same(
      verdicts
        .filter(({ allowed }) => allowed)
        .map(({ remaining }) => remaining)
        .sort((a, b) => a - b),
      [0, 1, 2, 3, 4],
    )
    const { retryAfterSeconds } = verdicts.find(({ allowed }) => !allowed)!
    t.ok(retryAfterSeconds > 5 && retryAfterSeconds <= 10, `${retryAfterSeconds} s`)
    t.equal((await limiters[0]!.take('10.0.0.8')).remaining, 4, 'others are counted alone')
    await clock.sleep(retryAfterSeconds * 1_000 + 1_000)
    t.equal((await ask('10.0.0.7')).filter(({ allowed }) => allowed).length, 5, 'in the next window again')
  })
})

t.test('whoever is refused costs the cluster nothing until then', async t => {
  const { history } = await simulate({ seed: 2 }, async ({ db }) => {
    const limiter = new RateLimiter(db, { limit: 1, windowSeconds: 60 })
    for (let i = 0; i < 100; i++) await limiter.take('')
  })
  t.equal(history.filter(line => line.includes('Txn')).length, 3, history.join('\n'))
})

t.test('a limit that is none is refused', async t => {
  await simulate({ seed: 3, nodes: 1 }, async ({ db }) => {
    for (const wrong of [{ limit: 0 }, { limit: 0.5 }, { limit: NaN }, { windowSeconds: 1 }])
      t.throws(() => new RateLimiter(db, { ...OPTIONS, ...wrong }), RangeError)
  })
})

t.test('whoever waits as long as they are told is let through', async t => {
  await simulate({ seed: 4, nodes: 1 }, async ({ db, clock }) => {
    const limiter = new RateLimiter(db, { limit: 1, windowSeconds: 10 })
    await limiter.take('ann')
    await clock.sleep(2_500)
    const { retryAfterSeconds } = await limiter.take('ann')
    t.equal(retryAfterSeconds, 8)
    await clock.sleep(retryAfterSeconds * 1_000)
    t.equal((await limiter.take('ann')).allowed, true)
  })
})
