import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { simulate, type Simulation } from '@kvorum/testing'

t.setTimeout(300_000)

/** A bit of everything that programs do, by several at once. */
async function busy({ db, connect, clock, random }: Simulation): Promise<string> {
  const notes: string[] = []
  const watched: string[] = []
  const watch = db.watch({ prefix: 'counter' })
  const watching = (async () => {
    for await (const { entry } of watch) watched.push(entry.text())
  })()
  const worker = async (name: string): Promise<void> => {
    const own = connect()
    const jobs = own.queue('jobs')
    for (let turn = 0; turn < 8; turn++) {
      await clock.sleep(3_000 * random())
      try {
        await using lock = await own.lock('counter-lock')
        const now = Number((await own.get('counter'))?.text() ?? 0)
        await own.fenced(lock).put('counter', `${now + 1}`)
        await jobs.add(`${name} ${turn}`)
        notes.push(`${name} ${now + 1}`)
      } catch (error) {
        if (!(error instanceof KvorumError)) throw error
        notes.push(`${name} ${error.code}`)
      }
    }
    for (;;) {
      const job = await jobs.take({ signal: lastCall.signal }).catch(() => null)
      if (job === null) return
      await job.done().catch(() => undefined)
      notes.push(`${name} has done ${job.text()}`)
    }
  }
  const lastCall = new AbortController()
  clock.timer(30_000, () => lastCall.abort())
  await Promise.all(['ann', 'bob', 'eve'].map(worker))
  await watch.close()
  await watching
  return [...notes, ...watched].join('\n')
}

/** For writes that may be made twice. */
async function surely<Value>(write: () => Promise<Value>): Promise<Value> {
  for (;;) {
    try {
      return await write()
    } catch (error) {
      if (!(error instanceof KvorumError) || !error.indeterminate) throw error
    }
  }
}

t.test('the same seed gives the same run, and another seed another one', async t => {
  const first = await simulate({ seed: 7, faults: true }, busy)
  // Simulations at the same time know nothing of each other.
  const [second, other] = await Promise.all(
    [7, 8].map(seed => simulate({ seed, faults: true }, busy)) as [
      Promise<typeof first>,
      Promise<typeof first>,
    ],
  )
  t.same(second, first)
  t.not(other.trace, first.trace)
  t.match(first.history.join('\n'), /crashes|loses power|is cut off|stands still/)
  t.ok(first.history.length > 100)
})

t.test('answers of many pages, and thousands of keys, are repeated exactly, too', async t => {
  const large = () =>
    simulate({ seed: 4 }, async ({ db }) => {
      for (let i = 0; i < 6; i++) await db.put(`large/${i}`, 'x'.repeat(1_000_000))
      await Promise.all(Array.from({ length: 2_000 }, (_, i) => db.put(`small/${i}`, `${i}`)))
      const { entries } = await db.range({ all: true })
      let counted = 0
      for await (const entry of db.entries({ prefix: 'small/' })) counted += entry.text().length
      return { entries: entries.length, counted }
    })
  const first = await large()
  t.same(first.value, { entries: 2_006, counted: 6_890 })
  t.same(await large(), first)
})

t.test('time jumps ahead while everybody waits, and keeps its order', async t => {
  const began = new Date()
  const { value, seconds } = await simulate({ seed: 1, nodes: 1 }, async ({ clock }) => {
    const order: number[] = []
    const before = clock.date().getTime()
    await Promise.all([300_000, 100, 200, 100].map((ms, at) => clock.sleep(ms).then(() => order.push(at))))
    return { order, passed: clock.date().getTime() - before }
  })
  t.same(value, { order: [1, 3, 2, 0], passed: 300_000 })
  t.ok(seconds >= 300)
  t.ok(began <= new Date())
})

t.test('a failure names its seed, and what happened before', async t => {
  const broken = simulate({ seed: 42, nodes: 1 }, async ({ db }) => {
    await db.put('stock/pens', '3')
    throw new RangeError('out of pens')
  })
  await t.rejects(broken, RangeError)
  await t.rejects(broken, {
    message: /^out of pens\nsimulated with seed 42, until .*\n.*Open: ok\n.*Put "stock\/pens": ok/,
  })
  const drawn: unknown = await simulate({ nodes: 1 }, () => Promise.reject(new Error('x'))).catch(
    (error: unknown) => error,
  )
  t.match(drawn, { message: /with seed \d+/, stack: /with seed \d+/ })
  await t.rejects(
    simulate({ seed: 1, nodes: 1, secondsMax: 5 }, () => new Promise(() => undefined)),
    /not ended after 5 simulated seconds.*\n.*seed 1/,
  )
})

t.test('options that mean nothing are refused', async t => {
  for (const wrong of [{ seed: -1 }, { seed: 0.5 }, { nodes: 0 }, { nodes: 100 }, { secondsMax: 0 }])
    await t.rejects(
      simulate(wrong, async () => undefined),
      { code: 'ERR_KV_INVALID_ARGUMENT' },
    )
})

t.test('acknowledged writes outlive a leader, and a cluster that loses power at once', async t => {
  for (const seed of [1, 2, 3]) {
    await simulate({ seed }, async ({ db, faults }) => {
      await db.put('a', '1')
      const leader = faults.leader!
      faults.crash(leader, { powerLoss: true })
      await surely(() => db.put('b', '2'))
      t.not(faults.leader, leader)
      for (const node of faults.nodes) faults.crash(node, { powerLoss: true })
      await t.rejects(db.get('a', { timeoutMs: 3_000 }), KvorumError)
      for (const node of faults.nodes) faults.start(node)
      t.same(
        (await db.range({ all: true })).entries.map(entry => entry.text()),
        ['1', '2'],
      )
    })
  }
})

t.test('a lease ends with its client, to the second; one that is cut off hears of it', async t => {
  await simulate({ seed: 5 }, async ({ db, connect, clock, faults }) => {
    const other = connect()
    await other.put('online/ann', 'yes', { lease: await other.lease(10) })
    await clock.sleep(60_000)
    t.equal(await db.count({ prefix: 'online/' }), 1)
    const watch = db.watch({ prefix: 'online/' })
    await watch.started
    await other.close()
    const closed = clock.now()
    for await (const event of watch) {
      t.equal(event.kind, 'delete')
      break
    }
    const took = clock.now() - closed
    t.ok(took > 6_000 && took < 11_000, `${took} ms`)
    const lock = await db.lock('l')
    for (const node of faults.nodes) faults.isolate(node)
    await new Promise<void>(resolve => lock.signal.addEventListener('abort', () => resolve()))
    faults.heal()
    await clock.sleep(20_000)
    const late = surely(() => db.fenced(lock).put('x', '1'))
    await t.rejects(late, { code: 'ERR_KV_LOCK_LOST' })
  })
})

t.test(
  'a leader that is none any more, and knows nothing of it, answers no read with what is old',
  async t => {
    await simulate({ seed: 9 }, async ({ db, faults, clock }) => {
      await db.put('k', 'old')
      const old = faults.leader!
      faults.isolate(old, { clients: true })
      await clock.sleep(5_000)
      await surely(() => db.put('k', 'new'))
      for (let i = 0; i < 12; i++) t.equal((await db.get('k'))?.text(), 'new')
      faults.reconnect(old)
      t.throws(() => faults.crash('node-9'), {
        code: 'ERR_KV_INVALID_ARGUMENT',
        message: /the servers are node-1, node-2/,
      })
    })
  },
)

t.test('locks, services and queues are to be had while the leader falls out', async t => {
  for (const seed of [1, 2, 3]) {
    await simulate({ seed }, async ({ db, faults }) => {
      faults.crash(faults.leader!, { powerLoss: true })
      const jobs = db.queue('jobs')
      await Promise.all([db.lock('l'), db.register('s', { address: 'a:1' }), jobs.add('job')])
      t.equal((await jobs.take()).text(), 'job')
    })
  }
})

t.test('where calls get lost, a write is sent again, and happens once', async t => {
  const { value } = await simulate({ seed: 3, faults: { lossChance: 0.5 } }, async ({ db }) => {
    for (let i = 0; i < 30; i++) await db.put('k', `${i}`, { timeoutMs: 60_000, retry: { attemptsMax: 100 } })
    return db.get('k')
  })
  t.equal(value?.version, 30)
})

t.test('without a session it may have happened, and its error says so', async t => {
  const lossy = { seed: 3, faults: { lossChance: 0.5 } }
  const { value } = await simulate(lossy, async ({ connect, faults }) => {
    const db = connect({ exactlyOnce: false })
    const outcomes = new Map<string, boolean>()
    for (let i = 0; i < 30; i++)
      await db.put(`k${i}`, 'v').then(
        () => outcomes.set(`k${i}`, true),
        (error: KvorumError) => outcomes.set(`k${i}`, !error.indeterminate),
      )
    faults.heal()
    const there = new Set((await db.range({ all: true })).entries.map(entry => entry.name))
    return { outcomes, there }
  })
  for (const [key, isCertain] of value.outcomes) if (isCertain) t.ok(value.there.has(key), key)
  const doubtful = [...value.outcomes].filter(([, isCertain]) => !isCertain).map(([key]) => key)
  t.ok(doubtful.some(key => value.there.has(key)))
  t.ok(doubtful.some(key => !value.there.has(key)))
})

t.test('reconnecting one server leaves another one isolated', async t => {
  await simulate({ seed: 1 }, async ({ db, faults, clock }) => {
    faults.crash('node-3')
    for (const node of ['node-1', 'node-2']) faults.isolate(node, { clients: true })
    faults.reconnect('node-1')
    await clock.sleep(15_000)
    await t.rejects(db.put('k', 'v'), KvorumError, 'there is no majority')
    faults.reconnect('node-2')
    await clock.sleep(15_000)
    await t.resolves(db.put('k', 'v'))
    faults.isolate('node-2')
    faults.heal()
    faults.crash('node-3')
    faults.isolate('node-1')
    faults.reconnect('node-1')
    await clock.sleep(15_000)
    await t.resolves(db.put('k', 'v'), 'heal has ended the isolation of node-2')
  })
})

t.test('fault settings that are out of range are refused by name', async t => {
  const wrong = [{ lossChance: 5 }, { crashEvery: -1 }, { pauseEvery: Infinity }, { lastsMax: NaN }]
  for (const faults of wrong)
    await t.rejects(
      simulate({ nodes: 1, faults }, async () => undefined),
      { code: 'ERR_KV_INVALID_ARGUMENT', message: `faults.${Object.keys(faults)[0]} must be` },
    )
})

t.test('fake timers are reported instead of making the simulation hang', async t => {
  const real = globalThis.setImmediate
  Object.assign(globalThis, { setImmediate: () => undefined })
  const run = simulate({ seed: 1, nodes: 1 }, ({ db }) => db.put('k', 'v'))
  Object.assign(globalThis, { setImmediate: real })
  await t.rejects(run, /fake timers/)
})

t.test('a simulated client never dials a real server', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    await db.put('k', 'v')
    t.type((await db.hashKv('node-1')).hash, 'number')
    await t.rejects(db.hashKv('127.0.0.1:1'), { message: /is not one of the servers: node-1:2379/ })
  })
})

t.test('a misspelt option is refused with the name that was meant', async t => {
  const refused = (message: RegExp) => ({ code: 'ERR_KV_INVALID_ARGUMENT', message })
  const run = (options: object) => simulate({ nodes: 1, ...options }, async () => undefined)
  await t.rejects(run({ fault: true }), refused(/cannot have "fault".* Did you mean faults\?/))
  await t.rejects(run({ faults: { crashevery: 5 } }), refused(/Did you mean crashEvery\?/))
  await t.rejects(run({ faults: 'all' }), refused(/faults must be true, false or an object/))
  await simulate({ seed: 1, nodes: 1 }, async ({ faults }) => {
    t.throws(() => faults.crash('node-1', { powerloss: true } as object), refused(/Did you mean powerLoss\?/))
    t.throws(() => faults.isolate('node-1', { client: true } as object), refused(/Did you mean clients\?/))
  })
})

t.test('the signal of a simulated client closes it', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ connect }) => {
    const enough = new AbortController()
    const { signal } = enough
    const db = connect({ signal })
    await db.put('k', 'v')
    enough.abort(new Error('enough'))
    await t.rejects(db.get('k'), { code: 'ERR_KV_CLOSED' })
    t.throws(() => connect({ signal }), { message: 'enough' })
  })
})

t.test('a bare seed is refused, since the run would get a random one', async t => {
  await t.rejects(
    simulate(7 as never, async () => undefined),
    { message: /options of simulate must be an object/ },
  )
})

t.test('a wrong seed, delay or chance is refused with its cause', async t => {
  const refused = (message: RegExp) => ({ code: 'ERR_KV_INVALID_ARGUMENT', message })
  await t.rejects(
    simulate({ seed: '7' as never }, async () => undefined),
    refused(/integer, not '7'/),
  )
  await simulate({ seed: 1, nodes: 1 }, async ({ clock, faults }) => {
    t.throws(
      () => clock.timer((() => undefined) as never, 5 as never),
      refused(/first argument .* not \[Function/),
    )
    await t.rejects(clock.sleep(undefined as never), refused(/milliseconds, not undefined/))
    t.throws(() => (faults.lossChance = 30), refused(/lossChance must be 0 to 1, not 30/))
  })
})

t.test('the stack names the seed, too, if the message was changed after the error was created', async t => {
  const error = new Error('out of pens')
  t.match(error.stack, /^Error: out of pens\n/)
  error.message = 'order 7 failed'
  await t.rejects(
    simulate({ seed: 42, nodes: 1 }, () => Promise.reject(error)),
    { message: /^order 7 failed\nsimulated with seed 42/ },
  )
  t.match(error.stack, /^Error: out of pens\n.*simulated with seed 42/s)
})

t.test('an endless sleep lasts until its signal is aborted', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ clock }) => {
    for (const ms of [Infinity, Number.MAX_SAFE_INTEGER]) {
      const stop = new AbortController()
      clock.timer(1_000, () => stop.abort(new Error('stopped')))
      await t.rejects(clock.sleep(ms, stop.signal), { message: 'stopped' })
    }
  })
})

t.test('a timer whose callback rejects fails the simulation, with the seed', async t => {
  const failing = simulate({ seed: 42, nodes: 1 }, async ({ clock }) => {
    clock.timer(10, async () => {
      await clock.sleep(10)
      throw new Error('out of pens')
    })
    await clock.sleep(1_000)
  })
  await t.rejects(failing, { message: /^out of pens\nsimulated with seed 42/ })
})

t.test('a thrown object is shown, with the seed', async t => {
  const thrown: unknown = Object.assign(Object.create(null) as object, { order: 7 })
  const failing = simulate({ seed: 42, nodes: 1 }, () => {
    throw thrown
  })
  await t.rejects(failing, { message: /order: 7 \}\nsimulated with seed 42/ })
})
