import { EMPTY } from '@kvorum/model'
import type * as pb from './messages.js'
import { NO_ITEMS } from './schema.js'
import { bytesTag, varintTag } from './wireFields.js'
import type { WireReader } from './wireReader.js'

/**
 * Decoders written out for the messages of a put and a get. They are faster than the general one in generalCodec.ts, because V8 sees
 * only one shape of object in each. They return null for anything unusual (an unknown field, a nested message sent twice), and
 * the general decoder then starts again.
 */
export type HotDecoder<Message> = (input: WireReader, end: number) => Message | null

export const HOT_DECODERS: { readonly [Name in keyof pb.Messages]?: HotDecoder<pb.Messages[Name]> } = {
  'etcdserverpb.PutRequest': putRequest,
  'etcdserverpb.PutResponse': putResponse,
  'etcdserverpb.RangeRequest': rangeRequest,
  'etcdserverpb.RangeResponse': rangeResponse,
  'kvorum.v1.PipeRequest': pipeRequest,
  'kvorum.v1.PipeResponse': pipeResponse,
}

type Filling<Message> = { -readonly [Field in keyof Message]: Message[Field] }

const NONE = NO_ITEMS as readonly never[]

/** Null: the last field went beyond the end. */
const ended = <Message>(input: WireReader, end: number, message: Message): Message | null =>
  input.at === end ? message : null

function appended<Item>(items: readonly Item[], item: Item): readonly Item[] {
  if (items === NONE) return [item]
  ;(items as Item[]).push(item)
  return items
}

function putRequest(input: WireReader, end: number): pb.PutRequest | null {
  const put: Filling<pb.PutRequest> = {
    key: EMPTY,
    value: EMPTY,
    lease: 0n,
    prev_kv: false,
    ignore_value: false,
    ignore_lease: false,
  }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === bytesTag(1)) put.key = input.bytes(end)
    else if (tag === bytesTag(2)) put.value = input.bytes(end)
    else if (tag === varintTag(3)) put.lease = input.id(true)
    else if (tag === varintTag(4)) put.prev_kv = input.bool()
    else return null
  }
  return ended(input, end, put)
}

function rangeRequest(input: WireReader, end: number): pb.RangeRequest | null {
  const range: Filling<pb.RangeRequest> = {
    key: EMPTY,
    range_end: EMPTY,
    limit: 0,
    revision: 0,
    sort_order: 0,
    sort_target: 0,
    serializable: false,
    keys_only: false,
    count_only: false,
    min_mod_revision: 0,
    max_mod_revision: 0,
    min_create_revision: 0,
    max_create_revision: 0,
    max_age_ms: 0,
    skip_count: false,
  }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === bytesTag(1)) range.key = input.bytes(end)
    else if (tag === bytesTag(2)) range.range_end = input.bytes(end)
    else if (tag === varintTag(3)) range.limit = input.count(true)
    else if (tag === varintTag(4)) range.revision = input.count(true)
    else if (tag === varintTag(7)) range.serializable = input.bool()
    else return null
  }
  return ended(input, end, range)
}

function putResponse(input: WireReader, end: number): pb.PutResponse | null {
  if (input.at === end || input.tag() !== bytesTag(1)) return null
  const header = responseHeader(input, input.delimited(end))
  return header === null ? null : ended(input, end, { header, prev_kv: null })
}

function rangeResponse(input: WireReader, end: number): pb.RangeResponse | null {
  if (input.at === end || input.tag() !== bytesTag(1)) return null
  const header = responseHeader(input, input.delimited(end))
  if (header === null) return null
  const range: Filling<pb.RangeResponse> = { header, kvs: NONE, more: false, count: 0 }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === bytesTag(2)) {
      const kv = keyValue(input, input.delimited(end))
      if (kv === null) return null
      range.kvs = appended(range.kvs, kv)
    } else if (tag === varintTag(3)) range.more = input.bool()
    else if (tag === varintTag(4)) range.count = input.count(true)
    else return null
  }
  return ended(input, end, range)
}

function responseHeader(input: WireReader, end: number): pb.ResponseHeader | null {
  const header = { cluster_id: 0n, member_id: 0n, revision: 0, raft_term: 0, age_ms: 0 }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === varintTag(1)) header.cluster_id = input.id(false)
    else if (tag === varintTag(2)) header.member_id = input.id(false)
    else if (tag === varintTag(3)) header.revision = input.count(true)
    else if (tag === varintTag(4)) header.raft_term = input.count(false)
    else if (tag === varintTag(1000)) header.age_ms = input.count(true)
    else return null
  }
  return ended(input, end, header)
}

function keyValue(input: WireReader, end: number): pb.KeyValue | null {
  const kv: Filling<pb.KeyValue> = {
    key: EMPTY,
    create_revision: 0,
    mod_revision: 0,
    version: 0,
    value: EMPTY,
    lease: 0n,
  }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === bytesTag(1)) kv.key = input.bytes(end)
    else if (tag === varintTag(2)) kv.create_revision = input.count(true)
    else if (tag === varintTag(3)) kv.mod_revision = input.count(true)
    else if (tag === varintTag(4)) kv.version = input.count(true)
    else if (tag === bytesTag(5)) kv.value = input.bytes(end)
    else if (tag === varintTag(6)) kv.lease = input.id(true)
    else return null
  }
  return ended(input, end, kv)
}

/** A message that has nothing but the list in its field 1. */
function onlyList<Item>(input: WireReader, end: number, decode: HotDecoder<Item>): readonly Item[] | null {
  let items: readonly Item[] = NONE
  while (input.at < end) {
    const item = input.tag() === bytesTag(1) ? decode(input, input.delimited(end)) : null
    if (item === null) return null
    items = appended(items, item)
  }
  return items
}

function pipeRequest(input: WireReader, end: number): pb.PipeRequest | null {
  const calls = onlyList(input, end, pipedCall)
  return calls === null ? null : { calls, canceled: NONE }
}

function pipedCall(input: WireReader, end: number): pb.PipedCall | null {
  const call: Filling<pb.PipedCall> = {
    number: 0,
    method: 0,
    request: EMPTY,
    timeout_ms: 0,
    metadata: NONE,
    session: 0n,
    sequence: 0,
    acknowledged_below: 0,
  }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === varintTag(1)) call.number = input.uint32()
    else if (tag === varintTag(2)) call.method = input.int32()
    else if (tag === bytesTag(3)) call.request = input.bytes(end)
    else if (tag === varintTag(4)) call.timeout_ms = input.uint32()
    else if (tag === varintTag(6)) call.session = input.id(false)
    else if (tag === varintTag(7)) call.sequence = input.count(false)
    else if (tag === varintTag(8)) call.acknowledged_below = input.count(false)
    else if (tag === bytesTag(5)) {
      const field = pipedField(input, input.delimited(end))
      if (field === null) return null
      call.metadata = appended(call.metadata, field)
    } else return null
  }
  return ended(input, end, call)
}

function pipedField(input: WireReader, end: number): pb.PipedField | null {
  const field = { name: '', value: '' }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === bytesTag(1)) field.name = input.string(end)
    else if (tag === bytesTag(2)) field.value = input.string(end)
    else return null
  }
  return ended(input, end, field)
}

function pipeResponse(input: WireReader, end: number): pb.PipeResponse | null {
  const answers = onlyList(input, end, pipedAnswer)
  return answers === null
    ? null
    : { answers, calls_max: 0, closing: false, method_max: 0, reads_session_fields: false }
}

function pipedAnswer(input: WireReader, end: number): pb.PipedAnswer | null {
  const answer: Filling<pb.PipedAnswer> = {
    number: 0,
    response: EMPTY,
    more: false,
    code: 0,
    details: '',
    outcome: '',
  }
  while (input.at < end) {
    const tag = input.tag()
    if (tag === varintTag(1)) answer.number = input.uint32()
    else if (tag === bytesTag(2)) answer.response = input.bytes(end)
    else return null
  }
  return ended(input, end, answer)
}
