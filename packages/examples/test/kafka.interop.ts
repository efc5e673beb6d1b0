import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { promisify } from 'node:util'
import { Kafka, logLevel, Partitioners, type Producer } from 'kafkajs'
import type { KvorumClient } from 'kvorum'
import { startNode } from 'kvorum/embed'
import t, { type Test } from 'tap'
import { toKafka } from '#src/toKafka.js'

/**
 * kafkajs against brokers that librdkafka makes for tests, which speak Kafka's protocol on the loopback; kcat runs them, and reads
 * what they have. The producer is not idempotent, as that one asks the controller for its id: these brokers count from 1, and say
 * that their controller is 0.
 */
const TOPIC = 'orders'
const PREFIX = 'orders/'
const KEYS = 20

const isThere = spawnSync('kcat', ['-V']).status === 0
const skip = isThere || process.env['CI'] === 'true' ? false : 'kcat is not installed'

/** What kcat prints of a message. */
interface Message {
  readonly partition: number
  readonly key: string
  readonly payload: string | null
  readonly headers: readonly string[]
}

/** Ends with the test. Where it listens. */
function startBroker(t: Test): Promise<string> {
  // An address has to be given, and is not used.
  const args = ['-C', '-b', '127.0.0.1:1', '-t', 'none', '-X', 'test.mock.num.brokers=1', '-d', 'mock']
  const broker: ChildProcess = spawn('kcat', args, { stdio: ['ignore', 'ignore', 'pipe'] })
  t.teardown(() => broker.kill('SIGKILL'))
  return new Promise((resolve, reject) => {
    let said = ''
    // Read to its end: a broker whose reports nobody takes stands still.
    broker.stderr!.setEncoding('utf8').on('data', (text: string) => {
      said += text
      const [, address] = /bootstrap\.servers=(127\.0\.0\.1:\d+)\s/.exec(said) ?? []
      if (address !== undefined) resolve(address)
    })
    broker.once('exit', () => reject(new Error(`kcat has ended: ${said}`)))
  })
}

async function messagesAt(broker: string): Promise<Message[]> {
  const args = ['-C', '-q', '-b', broker, '-t', TOPIC, '-o', 'beginning', '-e', '-J']
  const { stdout } = await promisify(execFile)('kcat', args)
  const lines = stdout.split('\n').filter(line => line !== '')
  return lines.map(line => JSON.parse(line) as Message)
}

async function producerOf(t: Test, broker: string): Promise<Producer> {
  const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.ERROR })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  t.teardown(() => producer.disconnect())
  return producer
}

/** Runs the feeder while `changes` are made, until all of them are sent; then it is stopped. */
async function feed(t: Test, db: KvorumClient, broker: string, changes: () => Promise<void>): Promise<void> {
  const stop = new AbortController()
  const options = { prefix: PREFIX, topic: TOPIC, signal: stop.signal }
  const ended = t.rejects(toKafka(db, await producerOf(t, broker), options), /enough/)
  const arrives = async (value: string): Promise<void> => {
    const { revision } = await db.put(`${PREFIX}mark`, value)
    const isSent = ({ headers }: Message): boolean => headers[1] === String(revision)
    while (!(await messagesAt(broker)).some(isSent));
  }
  await arrives('begun')
  await changes()
  await arrives('done')
  stop.abort(new Error('enough'))
  await ended
}

/** By key, what happened to it in order: revisions and values, null where it was deleted. */
type History = Record<string, [revision: number, value: string | null][]>

async function historyOf(db: KvorumClient): Promise<History> {
  const { revision: end } = await db.put('end', '')
  const history: History = {}
  for await (const { kind, revision, entry } of db.watch({ prefix: '' }, { from: 1 })) {
    if (revision === end) break
    if (!entry.name.startsWith(PREFIX)) continue
    const value = kind === 'delete' ? null : entry.text()
    ;(history[entry.name] ??= []).push([revision, value])
  }
  return history
}

/** What was sent again, as after a lost answer, counts once. */
function historyIn(messages: readonly Message[]): History {
  const history: History = {}
  for (const { key, payload, headers } of messages) {
    const [name, revision] = headers
    const known = (history[key] ??= [])
    if (name !== 'revision') throw new Error(`a message with the header ${name}`)
    if (!known.some(([before]) => before === Number(revision))) known.push([Number(revision), payload])
  }
  return history
}

async function change(db: KvorumClient, round: number): Promise<void> {
  for (let key = 0; key < KEYS; key++) {
    await db.put(`${PREFIX}${key}`, `${round} ä`)
    await db.put('other', 'not sent')
    if (key % 3 === 0) await db.delete(`${PREFIX}${key}`)
  }
}

t.test('changes reach a broker of Kafka in the order of each key, over a stop', { skip }, async t => {
  await using node = await startNode()
  const { db } = node
  const broker = await startBroker(t)
  await feed(t, db, broker, () => change(db, 1))
  const before = await messagesAt(broker)
  await change(db, 2)
  t.equal((await messagesAt(broker)).length, before.length, 'it is stopped')
  await feed(t, db, broker, () => change(db, 3))

  const messages = await messagesAt(broker)
  const history = await historyOf(db)
  t.same(historyIn(messages), history)
  t.equal(Object.keys(history).length, KEYS + 1)
  t.ok(
    messages.some(({ payload }) => payload === null),
    'a deleted key has no value',
  )
  t.ok(new Set(messages.map(({ partition }) => partition)).size > 1, 'in several partitions')
  const partitions = new Set(messages.map(({ key, partition }) => `${key} ${partition}`))
  t.equal(partitions.size, KEYS + 1, 'each key in one')
})
