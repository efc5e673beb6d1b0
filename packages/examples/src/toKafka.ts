import type { Producer } from 'kafkajs'
import type { ChangeBatch, Keyspace } from 'kvorum'

export interface ToKafkaOptions {
  /** The keys whose changes are sent. */
  readonly prefix: string
  readonly topic: string
  /** Ends the feed. */
  readonly signal: AbortSignal
}

/**
 * Sends every change below a prefix to a topic of Kafka, in order, at least once. Run it in several processes: one of them sends,
 * and another goes on where it was if it is gone. A deleted key is a message without a value, as compacted topics want it.
 * If kvorum compacts changes before they are sent, all keys are sent again, but the topic misses the deletes of that time.
 *
 *     const producer = new Kafka({ brokers: ['localhost:9092'] }).producer({ idempotent: true })
 *     await producer.connect()
 *     await toKafka(db, producer, { prefix: 'orders/', topic: 'orders', signal })
 */
export async function toKafka(
  db: Keyspace,
  producer: Pick<Producer, 'send'>,
  { prefix, topic, signal }: ToKafkaOptions,
): Promise<void> {
  const changes = db.changeStream(`streams/kafka/${topic}`, { prefix }, { signal })
  for await (const batch of changes) {
    const messages = messagesOf(batch)
    if (messages.length > 0) await producer.send({ topic, messages, acks: -1 })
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
