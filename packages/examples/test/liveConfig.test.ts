import { once } from 'node:events'
import { simulate } from 'kvorum/testing'
import t from 'tap'
import { LiveConfig } from '#src/liveConfig.js'

interface Config {
  readonly colour: string
}

const KEY = 'config/app'

function parse(stored: unknown): Config {
  if (
    typeof stored !== 'object' ||
    stored === null ||
    !('colour' in stored) ||
    typeof stored.colour !== 'string'
  )
    throw new TypeError('a configuration has a colour')
  return { colour: stored.colour }
}

t.test('changes are there without a restart; what is wrong changes nothing', async t => {
  await simulate({ seed: 1 }, async ({ db, connect }) => {
    await db.put(KEY, '{"colour":"blue"}')
    const config = await LiveConfig.open(connect(), { key: KEY, parse })
    t.equal(config.current.colour, 'blue')
    const changed = once(config, 'change')
    await db.put(KEY, '{"colour":"green"}')
    t.same(await changed, [{ colour: 'green' }, { colour: 'blue' }])
    for (const wrong of ['{"color":"red"}', '{', '']) {
      const problem = once(config, 'problem')
      await db.put(KEY, wrong)
      t.match(await problem, [Error])
      t.equal(config.current.colour, 'green')
    }
    const gone = once(config, 'problem')
    await db.delete(KEY)
    t.match(await gone, [/config\/app was deleted/])
    t.equal(config.current.colour, 'green')
    await config.close()
  })
})

t.test('with a fallback it starts without a value, or without a cluster', async t => {
  await simulate({ seed: 2 }, async ({ db, connect, faults }) => {
    await t.rejects(LiveConfig.open(db, { key: KEY, parse }), /no configuration at config\/app/)
    for (const node of faults.nodes) faults.crash(node)
    const config = await LiveConfig.open(connect(), { key: KEY, parse, fallback: { colour: 'grey' } })
    t.equal(config.current.colour, 'grey')
    await once(config, 'problem')
    faults.heal()
    const changed = once(config, 'change')
    const write = (): Promise<unknown> => db.put(KEY, '{"colour":"blue"}').catch(write)
    await write()
    t.match(await changed, [{ colour: 'blue' }])
    const back = once(config, 'change')
    await db.delete(KEY)
    t.match(await back, [{ colour: 'grey' }])
    await config.close()
  })
})

t.test('the newest value arrives, whatever happens on the way', async t => {
  for (const seed of [5, 6, 7]) {
    await simulate({ seed, faults: true }, async ({ db, connect, clock, faults }) => {
      const config = await LiveConfig.open(connect(), { key: KEY, parse, fallback: { colour: 'grey' } })
      config.on('problem', () => undefined)
      for (let turn = 0; turn < 30; turn++) {
        await db.put(KEY, `{"colour":"${turn}"}`).catch(() => undefined)
        await clock.sleep(2_000)
      }
      faults.heal()
      await clock.sleep(30_000)
      t.equal(config.current.colour, ((await db.get(KEY))!.json() as Config).colour)
      await config.close()
    })
  }
})

t.test('a cluster that goes away later is reported, until it is back', async t => {
  await simulate({ seed: 3 }, async ({ db, connect, clock, faults }) => {
    const config = await LiveConfig.open(connect(), { key: KEY, parse, fallback: { colour: 'grey' } })
    const problems: unknown[] = []
    config.on('problem', error => problems.push(error))
    await db.put(KEY, '{"colour":"blue"}')
    await clock.sleep(30_000)
    t.equal(problems.length, 0)
    for (const node of faults.nodes) faults.crash(node)
    await clock.sleep(60_000)
    t.match(problems, [{ code: /^ERR_KV_/ }])
    t.equal(config.current.colour, 'blue')
    faults.heal()
    await clock.sleep(30_000)
    problems.length = 0
    await clock.sleep(30_000)
    t.equal(problems.length, 0)
    await config.close()
  })
})
