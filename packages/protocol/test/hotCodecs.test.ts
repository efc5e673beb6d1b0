import assert from 'node:assert/strict'
import fc from 'fast-check'
import t from 'tap'
import { MalformedError, utf8 } from '@kvorum/model'
import { codec, type MessageName } from '@kvorum/protocol'
import { decodeMessage, encodeMessage } from '#src/generalCodec.js'
import { HOT_DECODERS } from '#src/hotDecoders.js'
import { HOT_ENCODERS } from '#src/hotEncoders.js'
import { planFor } from '#src/schema.js'
import { WireReader } from '#src/wireReader.js'
import { arbitraryMessage } from './arbitraryMessage.js'

const RUNS = { seed: 1, numRuns: 300 }
const key = utf8('key')
const header = { cluster_id: 2n ** 64n - 1n, member_id: 2n ** 63n, revision: 300, raft_term: 2, age_ms: 5 }
const kv = { key, create_revision: 2, mod_revision: 300, version: 3, value: key, lease: -5n }
const call = {
  number: 200,
  method: 2,
  request: key,
  timeout_ms: 5_000,
  metadata: [{ name: 'a', value: 'é' }],
  session: 2n ** 63n + 9n,
  sequence: 300,
  acknowledged_below: 200,
}

/** Messages that the hot decoders have to read themselves. */
const USUAL: Partial<Record<MessageName, Record<string, unknown>>> = {
  'etcdserverpb.PutRequest': { key, value: key, lease: -1n, prev_kv: true },
  'etcdserverpb.PutResponse': { header },
  'etcdserverpb.RangeRequest': { key, range_end: key, limit: -1, revision: 300, serializable: true },
  'etcdserverpb.RangeResponse': { header, kvs: [kv, kv], more: true, count: 2 },
  'kvorum.v1.PipeRequest': { calls: [call, call] },
  'kvorum.v1.PipeResponse': { answers: [{ number: 200, response: key }, { number: 1 }] },
}

function outcomeOf(decode: () => unknown): unknown {
  try {
    return decode()
  } catch (error) {
    if (error instanceof MalformedError) return 'malformed'
    throw error
  }
}

function assertSame(name: MessageName, bytes: Uint8Array): void {
  assert.deepEqual(
    outcomeOf(() => codec(name).decode(bytes)),
    outcomeOf(() => decodeMessage(planFor(name), bytes)),
  )
}

for (const name of Object.keys(HOT_ENCODERS) as MessageName[])
  t.test(`${name}: the hot encoder writes what the general one writes`, async t => {
    const agree = (message: Record<string, unknown>): void =>
      assert.deepEqual(codec(name).encode(message), encodeMessage(planFor(name), message))
    t.doesNotThrow(() => agree({}))
    t.doesNotThrow(() => agree(Object.fromEntries(planFor(name).fields.map(field => [field.name, null]))))
    t.doesNotThrow(() => fc.assert(fc.property(arbitraryMessage(name), agree), RUNS))
  })

for (const name of Object.keys(HOT_DECODERS) as MessageName[])
  t.test(`${name}: the hot decoder reads what the general one reads`, async t => {
    const usual = encodeMessage(planFor(name), USUAL[name]!)
    t.strictSame(
      HOT_DECODERS[name]!(new WireReader(usual), usual.length),
      decodeMessage(planFor(name), usual),
    )
    const agree = (message: Record<string, unknown>): void =>
      assertSame(name, encodeMessage(planFor(name), message))
    t.doesNotThrow(() => fc.assert(fc.property(arbitraryMessage(name), agree), RUNS))
    t.doesNotThrow(() => assertSame(name, Buffer.concat([usual, usual])), 'every field twice')
    t.doesNotThrow(() => {
      for (let at = 0; at < usual.length; at++) {
        assertSame(name, usual.subarray(0, at))
        for (let byte = 0; byte < 256; byte++) assertSame(name, Buffer.from(usual).fill(byte, at, at + 1))
      }
    }, 'cut or damaged at every byte')
  })
