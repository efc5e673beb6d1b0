import type { Message, Producer } from 'kafkajs'
import { KvorumError, sleep, type ChangeBatch, type Keyspace } from 'kvorum'

export interface ToKafkaOptions {
  /** The keys whose changes are sent. */
  readonly prefix: string
  readonly topic: string
  /** Ends the feed. */
  readonly signal: AbortSignal
}

/** By default, Kafka refuses a batch above 1 MiB. This leaves room for the headers of the messages. */
const BYTES_MAX = 2 ** 19
const AGAIN_MS = 1_000

/**
 * Sends every change under a prefix to a Kafka topic, in order and at least once. Run it in several processes: one
 * sends, and if it dies, another resumes where it left off. A delete becomes a message without a value (a tombstone),
 * as compacted topics expect. If kvorum compacts changes before they are sent, all keys are sent again, but the deletes
 * from that period never reach the topic.
 *
 * While kvorum is unreachable, the feed waits. It rejects if Kafka fails, or if waiting cannot help.
 *
 *     const producer = new Kafka({ brokers: ['localhost:9092'] }).producer({ idempotent: true })
 *     await producer.connect()
 *     await toKafka(db, producer, { prefix: 'orders/', topic: 'orders', signal })
 */
export async function toKafka(
  db: Keyspace,
  producer: Pick<Producer, 'send'>,
  options: ToKafkaOptions,
): Promise<void> {
  for (let isRetry = false; ; isRetry = true) {
    try {
      return await feed(db, producer, options)
    } catch (error) {
      if (isRetry && error instanceof KvorumError && error.code === 'ERR_KV_CLOSED') return
      if (!isOutage(error)) throw error
      await sleep(db.clock, AGAIN_MS, options.signal)
    }
  }
}

/**
 * A long outage ends the stream in every process, including those that were waiting to take over. After a write without a response,
 * the error that tells of the outage is the cause.
 */
const isOutage = (error: unknown): boolean =>
  error instanceof KvorumError && (error.retryable || LOST.has(error.code) || isOutage(error.cause))

const LOST: ReadonlySet<string> = new Set(['ERR_KV_LEASE_LOST', 'ERR_KV_LEASE_NOT_FOUND', 'ERR_KV_LOCK_LOST'])

async function feed(
  db: Keyspace,
  producer: Pick<Producer, 'send'>,
  { prefix, topic, signal }: ToKafkaOptions,
): Promise<void> {
  const changes = db.changeStream(`streams/kafka/${topic}`, { prefix }, { signal })
  for await (const batch of changes) {
    for (const messages of inParts(messagesOf(batch))) await producer.send({ topic, messages, acks: -1 })
    await batch.done()
  }
}

/** The key decides the partition, so the changes of one key stay in order. */
const messagesOf = ({ events }: ChangeBatch) =>
  events.map(({ kind, revision, entry }) => ({
    key: Buffer.from(entry.key),
    value: kind === 'delete' ? null : Buffer.from(entry.value),
    headers: { revision: String(revision) },
  }))

/** A message that is larger than the limit is sent by itself. */
function* inParts(messages: readonly Message[]): Generator<Message[]> {
  let part: Message[] = []
  let bytes = 0
  for (const message of messages) {
    const size = (message.key?.length ?? 0) + (message.value?.length ?? 0)
    if (part.length > 0 && bytes + size > BYTES_MAX) {
      yield part
      part = []
      bytes = 0
    }
    part.push(message)
    bytes += size
  }
  if (part.length > 0) yield part
}
