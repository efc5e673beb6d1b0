import { KvorumError, type Instance } from 'kvorum'
import { simulate } from 'kvorum/testing'
import t from 'tap'
import { ServiceBalancer } from '#src/serviceBalancer.js'

t.test(
  'every server has its turn; one that fails is left alone, and one that is gone is forgotten',
  async t => {
    await simulate({ seed: 1 }, async ({ connect, clock }) => {
      const servers = ['a:1', 'b:1', 'c:1'].map(address => ({ address, db: connect() }))
      for (const { db, address } of servers) await db.register('billing', { address })
      await using billing = await ServiceBalancer.open(connect(), { service: 'billing' })
      const broken = new Set<string>()
      const asked: string[] = []
      const ask = (): Promise<string> =>
        billing.call(async ({ address }) => {
          asked.push(address)
          if (broken.has(address)) throw new Error(`${address} is broken`)
          return address
        })
      t.same([await ask(), await ask(), await ask()].sort(), ['a:1', 'b:1', 'c:1'])
      broken.add('b:1')
      asked.length = 0
      for (let i = 0; i < 9; i++) t.not(await ask(), 'b:1')
      t.equal(asked.filter(address => address === 'b:1').length, 1)
      for (const { address } of servers) broken.add(address)
      await t.rejects(ask(), {
        message: /billing failed on 3 servers/,
        errors: [Error, Error, Error],
      })
      broken.clear()
      await servers[0]!.db.close()
      await clock.sleep(15_000)
      t.same(
        billing.instances.map(({ address }) => address),
        ['b:1', 'c:1'],
      )
    })
  },
)

t.test('without the cluster, the servers that were known go on being used', async t => {
  await simulate({ seed: 2 }, async ({ db, connect, clock, faults }) => {
    await using registration = await db.register('billing', { address: 'a:1' })
    t.ok(registration)
    const problems: unknown[] = []
    const balancer = await ServiceBalancer.open(connect(), {
      service: 'billing',
      problem: error => problems.push(error),
    })
    for (const node of faults.nodes) faults.crash(node)
    await clock.sleep(60_000)
    t.equal(await balancer.call(async ({ address }) => address), 'a:1')
    faults.heal()
    const other = connect()
    await clock.sleep(10_000)
    await other.register('billing', { address: 'b:1' })
    await clock.sleep(30_000)
    t.same(balancer.instances.map(({ address }) => address).sort(), ['a:1', 'b:1'])
    await balancer.close()
    const none = await ServiceBalancer.open(other, { service: 'none' })
    await t.rejects(
      none.call(async () => 1),
      /none has no servers/,
    )
    await none.close()
  })
})

t.test('opening fails if the server list is refused, and waits if the cluster is only away', async t => {
  await simulate({ seed: 3 }, async ({ db, connect, clock, faults }) => {
    const stranger = connect()
    t.capture(stranger, 'instances', () => {
      throw new KvorumError('ERR_KV_PERMISSION_DENIED', 'etcdserver: permission denied')
    })
    const refused = ServiceBalancer.open(stranger, { service: 'billing' })
    await t.rejects(Promise.race([refused, clock.sleep(60_000)]), { code: 'ERR_KV_PERMISSION_DENIED' })
    for (const node of faults.nodes) faults.crash(node)
    clock.timer(60_000, () => faults.heal())
    await using balancer = await ServiceBalancer.open(db, { service: 'billing' })
    t.same(balancer.instances, [])
  })
})

t.test('a server of weight 0 is only a last resort', async t => {
  await simulate({ seed: 4 }, async ({ db }) => {
    for (const [address, weight] of [
      ['a:1', 0],
      ['b:1', 1],
      ['c:1', 1],
    ] as const)
      await db.register('billing', { address, weight })
    await using billing = await ServiceBalancer.open(db, { service: 'billing' })
    const asked: string[] = []
    for (let i = 0; i < 4; i++) await billing.call(async ({ address }) => asked.push(address))
    t.same(asked.sort(), ['b:1', 'b:1', 'c:1', 'c:1'])
    const onlyA = ({ address }: Instance): Promise<string> =>
      address === 'a:1' ? Promise.resolve(address) : Promise.reject(new Error('broken'))
    t.equal(await billing.call(onlyA), 'a:1')
  })
})
