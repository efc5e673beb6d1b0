import type { Init } from './init.js'
import type * as pb from './messages.js'
import { enclose, writeBytes, writeCount, writeFlag, writeId, writeText } from './wireFields.js'
import { WireWriter } from './wireWriter.js'

/**
 * Encoders written out for the messages of a put and a get, for the same reason as hotDecoders.ts. They produce the same bytes as
 * the general encoder. Fields go last to first, because the writer goes backwards.
 */
export type HotEncoder<Message> = (message: Init<Message>) => Uint8Array

export const HOT_ENCODERS: { readonly [Name in keyof pb.Messages]?: HotEncoder<pb.Messages[Name]> } = {
  'etcdserverpb.PutRequest': putRequest,
  'etcdserverpb.RangeRequest': rangeRequest,
  'kvorum.v1.PipeRequest': pipeRequest,
  'kvorum.v1.PipeResponse': pipeResponse,
}

/** A guess at what tags, lengths and numbers add to the byte strings of a message. */
const SPARE_BYTES = 24
/** Enough for a trace's id, or for a session as metadata. */
const FIELD_BYTES = 72
const SESSION_BYTES = 24

const lengthOf = (bytes: Uint8Array | undefined): number => bytes?.length ?? 0

function putRequest(put: Init<pb.PutRequest>): Uint8Array {
  const out = new WireWriter(SPARE_BYTES + lengthOf(put.key) + lengthOf(put.value))
  writeFlag(out, 6, put.ignore_lease)
  writeFlag(out, 5, put.ignore_value)
  writeFlag(out, 4, put.prev_kv)
  writeId(out, 3, put.lease)
  writeBytes(out, 2, put.value)
  writeBytes(out, 1, put.key)
  return out.finish()
}

function rangeRequest(range: Init<pb.RangeRequest>): Uint8Array {
  const out = new WireWriter(SPARE_BYTES + lengthOf(range.key) + lengthOf(range.range_end))
  writeFlag(out, 1001, range.skip_count)
  writeCount(out, 1000, range.max_age_ms)
  writeCount(out, 13, range.max_create_revision)
  writeCount(out, 12, range.min_create_revision)
  writeCount(out, 11, range.max_mod_revision)
  writeCount(out, 10, range.min_mod_revision)
  writeFlag(out, 9, range.count_only)
  writeFlag(out, 8, range.keys_only)
  writeFlag(out, 7, range.serializable)
  writeCount(out, 6, range.sort_target)
  writeCount(out, 5, range.sort_order)
  writeCount(out, 4, range.revision)
  writeCount(out, 3, range.limit)
  writeBytes(out, 2, range.range_end)
  writeBytes(out, 1, range.key)
  return out.finish()
}

function pipeRequest(request: Init<pb.PipeRequest>): Uint8Array {
  const [calls, canceled] = [request.calls ?? [], request.canceled ?? []]
  let size = SPARE_BYTES
  for (const call of calls)
    size += SPARE_BYTES + SESSION_BYTES + lengthOf(call.request) + FIELD_BYTES * (call.metadata?.length ?? 0)
  const out = new WireWriter(size)
  for (let at = canceled.length - 1; at >= 0; at--) out.count(canceled[at]!)
  if (canceled.length > 0) enclose(out, 2, 0)
  for (let at = calls.length - 1; at >= 0; at--) pipedCall(out, calls[at]!)
  return out.finish()
}

function pipedCall(out: WireWriter, call: Init<pb.PipedCall>): void {
  const before = out.length
  writeCount(out, 8, call.acknowledged_below)
  writeCount(out, 7, call.sequence)
  writeId(out, 6, call.session)
  for (let at = (call.metadata?.length ?? 0) - 1; at >= 0; at--) {
    const { name, value } = call.metadata![at]!
    const beforeField = out.length
    writeText(out, 2, value)
    writeText(out, 1, name)
    enclose(out, 5, beforeField)
  }
  writeCount(out, 4, call.timeout_ms)
  writeBytes(out, 3, call.request)
  writeCount(out, 2, call.method)
  writeCount(out, 1, call.number)
  enclose(out, 1, before)
}

function pipeResponse(response: Init<pb.PipeResponse>): Uint8Array {
  const answers = response.answers ?? []
  let size = SPARE_BYTES
  for (const answer of answers) size += SPARE_BYTES + lengthOf(answer.response)
  const out = new WireWriter(size)
  writeFlag(out, 5, response.reads_session_fields)
  writeCount(out, 4, response.method_max)
  writeFlag(out, 3, response.closing)
  writeCount(out, 2, response.calls_max)
  for (let at = answers.length - 1; at >= 0; at--) pipedAnswer(out, answers[at]!)
  return out.finish()
}

function pipedAnswer(out: WireWriter, answer: Init<pb.PipedAnswer>): void {
  const before = out.length
  writeText(out, 6, answer.outcome)
  writeText(out, 5, answer.details)
  writeCount(out, 4, answer.code)
  writeFlag(out, 3, answer.more)
  writeBytes(out, 2, answer.response)
  writeCount(out, 1, answer.number)
  enclose(out, 1, before)
}
