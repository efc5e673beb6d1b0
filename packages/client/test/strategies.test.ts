import t from 'tap'
import { connectivityState } from '@grpc/grpc-js'
import type { Clock, Strategy } from '@kvorum/client'
import type { Target } from '#src/endpoint.js'
import { Endpoints } from '#src/endpoints.js'
import { notConnected } from '#src/error.js'
import type { Ask } from '#src/servers/ask.js'
import { Standing } from '#src/servers/standing.js'
import { pickBy } from '#src/servers/strategy.js'
import { Route } from '#src/servers/route.js'
import { ManualClock } from './manualClock.js'

/** A clock whose chance is that of a seed. */
class SeededClock extends ManualClock {
  #state = 42

  override random(): number {
    this.#state = (this.#state * 48_271) % 2_147_483_647
    return this.#state / 2_147_483_647
  }
}

class FakeTarget implements Target {
  readonly address: string
  readonly client = {} as Target['client']
  readonly standing: Standing
  state = connectivityState.READY
  weight = 1

  constructor(address: string, clock: Clock) {
    this.address = address
    this.standing = new Standing(clock)
  }

  avoid(): void {
    this.standing.failed()
  }

  deadlineIn(timeoutMs: number): number {
    return timeoutMs
  }

  ready(): Promise<string | null> {
    return Promise.resolve(this.state === connectivityState.READY ? null : `${this.address}: gone`)
  }

  close(): void {
    this.state = connectivityState.SHUTDOWN
  }
}

function serversOf(strategy: Strategy, count = 3) {
  const clock = new SeededClock()
  const targets = Array.from({ length: count }, (_, at) => new FakeTarget(`s${at}:1`, clock))
  const endpoints = new Endpoints(targets, {
    clock,
    connectTimeoutMs: 1_000,
    pick: pickBy(strategy, clock),
    discovery: null,
    open: () => targets[0]!,
    weigh: () => undefined,
  })
  const calls = async (number: number, latency: (target: Target) => number = () => 0) => {
    const counts = targets.map(() => 0)
    for (let call = 0; call < number; call++) {
      const route = new Route('read')
      const target = await endpoints.acquire(1_000, route)
      counts[targets.indexOf(target as FakeTarget)]!++
      clock.advance(latency(target))
      route.ends(true)
    }
    return counts
  }
  return { clock, targets, endpoints, calls }
}

t.test('in turn, by chance, by weight', async t => {
  t.same(await serversOf('roundRobin').calls(30), [10, 10, 10])
  for (const count of await serversOf('random').calls(3_000)) t.ok(count > 900 && count < 1_100, `${count}`)
  const { targets, calls } = serversOf({ weights: {} })
  targets[0]!.weight = 3
  targets[2]!.weight = 0
  const [three, one, none] = await calls(4_000)
  t.ok(three! > 2_800 && three! < 3_200, `${three} of 4000`)
  t.equal(three! + one!, 4_000)
  t.equal(none, 0)
  targets[0]!.state = connectivityState.TRANSIENT_FAILURE
  targets[1]!.state = connectivityState.TRANSIENT_FAILURE
  t.same(await calls(10), [0, 0, 10], 'there is no other')
})

t.test('the fastest, as calls find it', async t => {
  const { targets, calls } = serversOf('leastLatency')
  const ms = [5, 1, 9]
  const latency = (target: Target): number => ms[targets.indexOf(target as FakeTarget)]!
  const first = await calls(310, latency)
  t.ok(first[1]! > 290, `${first.join()}: nearly all`)
  t.ok(first[0]! > 1 && first[2]! > 1, 'the others are measured again')
  ms[1] = 20
  await calls(100, latency)
  const later = await calls(310, latency)
  t.ok(later[0]! > 290, `${later.join()}: it goes over to another`)
})

t.test('who fails is left out for longer each time, and comes back through a probe', async t => {
  const { clock, targets, endpoints, calls } = serversOf('roundRobin')
  const sick = targets[0]!
  const probes: ((error?: Error) => void)[] = []
  endpoints.ask = (() =>
    new Promise<void>((resolve, reject) =>
      probes.push(error => (error === undefined ? resolve() : reject(error))),
    )) as Ask
  const answered = async (error?: Error): Promise<void> => {
    probes.pop()!(error)
    await new Promise(resolve => setImmediate(resolve))
  }
  const triedAfter = async (pause: number): Promise<void> => {
    clock.advance(pause * 0.7)
    t.equal((await calls(30))[0], 0)
    t.equal(probes.length, 0, `not tried after ${pause * 0.7} ms`)
    clock.advance(pause * 0.6)
    t.equal((await calls(30))[0], 0, 'no call has to find out')
    t.equal(probes.length, 1, `one probe within ${pause * 1.3} ms`)
  }
  sick.avoid()
  sick.avoid()
  for (const pause of [1_000, 2_000, 4_000, 8_000, 10_000, 10_000]) {
    await triedAfter(pause)
    await answered(notConnected('still gone'))
  }
  await triedAfter(10_000)
  await answered()
  sick.avoid()
  await triedAfter(10_000)
  await answered()
  t.equal((await calls(30))[0], 10, 'it is back')
  sick.avoid()
  await triedAfter(1_000)
})

t.test('a server that owes answers is left alone until it gives one', async t => {
  const { clock, targets, endpoints, calls } = serversOf('roundRobin')
  const probes: (() => void)[] = []
  endpoints.ask = (() => new Promise<void>(resolve => probes.push(resolve))) as Ask
  const route = new Route('write')
  route.suits = among => among.find(target => target === targets[1]) ?? null
  await endpoints.acquire(1_000, route)
  t.equal((await calls(30))[1], 10)
  clock.advance(1_001)
  t.equal((await calls(30))[1], 0)
  t.equal(probes.length, 1)
  probes.pop()!()
  await new Promise(resolve => setImmediate(resolve))
  t.equal((await calls(30))[1], 10, 'only that call takes long')
  clock.advance(1_001)
  t.equal((await calls(30))[1], 0)
  route.ends(true)
  t.equal((await calls(30))[1], 10)
})

t.test('writes that go to the leader do not use up the turns of other calls', async t => {
  const { targets, endpoints, calls } = serversOf('roundRobin', 2)
  const reads: number[][] = []
  for (let round = 0; round < 2; round++) {
    reads.push(await calls(1))
    const write = new Route('write')
    write.suits = () => targets[0]!
    await endpoints.acquire(1_000, write)
    write.ends(true)
  }
  t.notSame(reads[0], reads[1])
})

t.test('the turns of a server that is down are shared evenly by the others', async t => {
  const { targets, calls } = serversOf('roundRobin', 5)
  targets[1]!.state = connectivityState.TRANSIENT_FAILURE
  t.same(await calls(60), [15, 0, 15, 15, 15])
  targets[2]!.avoid()
  t.same(await calls(60), [20, 0, 0, 20, 20])
})
