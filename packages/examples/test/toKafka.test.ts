import type { ProducerRecord } from 'kafkajs'
import { simulate } from 'kvorum/testing'
import t from 'tap'
import { toKafka } from '#src/toKafka.js'

const TOPIC = 'orders'
/** The default of the broker setting `message.max.bytes`. */
const BATCH_BYTES_MAX = 1_048_588

/** What a topic holds: the messages, each with its key, value and revision. */
class Topic {
  readonly messages: { key: string; value: string | null; revision: number }[] = []
  failures = 0

  send({ messages }: ProducerRecord): Promise<never[]> {
    if (this.failures > 0) {
      this.failures--
      return Promise.reject(new Error('the broker is away'))
    }
    const bytes = messages.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0)
    if (bytes > BATCH_BYTES_MAX) return Promise.reject(new Error('MESSAGE_TOO_LARGE'))
    for (const { key, value, headers } of messages)
      this.messages.push({
        key: String(key),
        value: value === null ? null : String(value),
        revision: Number(headers?.['revision']),
      })
    return Promise.resolve([])
  }

  has(key: string, value: string | null): boolean {
    return this.messages.some(message => message.key === key && message.value === value)
  }
}

t.test('every change reaches the topic in order, over failures and another process', async t => {
  await simulate({ seed: 5 }, async ({ db, connect, clock }) => {
    const topic = new Topic()
    const until = async (condition: () => boolean): Promise<void> => {
      while (!condition()) await clock.sleep(50)
    }
    await db.put('orders/1', 'old')
    await db.put('other', 'not sent')

    const first = new AbortController()
    const running = toKafka(connect(), topic, { prefix: 'orders/', topic: TOPIC, signal: first.signal })
    await until(() => topic.has('orders/1', 'old'))
    await db.put('orders/2', 'a')
    await db.delete('orders/1')
    await until(() => topic.has('orders/1', null))
    topic.failures = 1
    await db.put('orders/2', 'b')
    await t.rejects(running, /the broker is away/)

    await db.put('orders/3', 'c')
    const second = new AbortController()
    const again = toKafka(connect(), topic, { prefix: 'orders/', topic: TOPIC, signal: second.signal })
    await until(() => topic.has('orders/3', 'c'))
    second.abort(new Error('enough'))
    await t.rejects(again, /enough/)

    const revisions = topic.messages.map(({ revision }) => revision)
    t.same(
      revisions,
      [...revisions].sort((a, b) => a - b),
    )
    t.same(
      topic.messages.map(({ key, value }) => `${key}=${value}`),
      ['orders/1=old', 'orders/2=a', 'orders/1=null', 'orders/2=b', 'orders/3=c'],
    )
  })
})

t.test('a batch that is larger than Kafka accepts is sent in parts', async t => {
  await simulate({ seed: 6, nodes: 1 }, async ({ db, clock }) => {
    const topic = new Topic()
    const keys = Array.from({ length: 30 }, (_, at) => `orders/${100 + at}`)
    for (const key of keys) await db.put(key, 'x'.repeat(50_000))
    const stop = new AbortController()
    clock.timer(5_000, () => stop.abort(new Error('enough')))
    await t.rejects(toKafka(db, topic, { prefix: 'orders/', topic: TOPIC, signal: stop.signal }), /enough/)
    t.same(
      topic.messages.map(({ key }) => key),
      keys,
    )
  })
})

t.test('the feed resumes after an outage that outlasts its lease, and ends with its client', async t => {
  await simulate({ seed: 7, nodes: 1 }, async ({ db, connect, clock, faults }) => {
    const topic = new Topic()
    const feeder = connect()
    const { signal } = new AbortController()
    const running = toKafka(feeder, topic, { prefix: 'orders/', topic: TOPIC, signal })
    await Promise.race([running, clock.sleep(1_000)])
    faults.crash(faults.leader!)
    await Promise.race([running, clock.sleep(30_000)])
    faults.heal()
    await db.put('orders/1', 'a')
    await Promise.race([running, clock.sleep(20_000)])
    t.ok(topic.has('orders/1', 'a'))
    await feeder.close()
    await running
  })
})

t.test('the feed outlasts an outage that leaves its first request in doubt', async t => {
  await simulate({ seed: 7, nodes: 1 }, async ({ db, connect, clock, faults }) => {
    const topic = new Topic()
    await db.put('orders/1', 'a')
    const feeder = connect()
    const { signal } = new AbortController()
    faults.pause('node-1')
    const running = toKafka(feeder, topic, { prefix: 'orders/', topic: TOPIC, signal })
    clock.timer(1_000, () => faults.crash('node-1'))
    clock.timer(30_000, () => faults.heal())
    await Promise.race([running, clock.sleep(40_000)])
    t.ok(topic.has('orders/1', 'a'))
    await feeder.close()
    await running
  })
})

t.test('the feed ends without an error if its client is closed between two attempts', async t => {
  // The attempts begin when the lease is lost. Some of these times fall into the pauses between them.
  for (const closeAt of [10_500, 11_500, 12_500, 13_500]) {
    await simulate({ seed: 7, nodes: 1 }, async ({ connect, clock, faults }) => {
      const feeder = connect({ retry: { attemptsMax: 1 } })
      const options = { prefix: 'orders/', topic: TOPIC, signal: new AbortController().signal }
      clock.timer(1_000, () => faults.crash('node-1'))
      clock.timer(closeAt, () => feeder.close())
      await t.resolves(toKafka(feeder, new Topic(), options))
      await t.rejects(toKafka(feeder, new Topic(), options), { code: 'ERR_KV_CLOSED' })
    })
  }
})
