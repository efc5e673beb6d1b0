import type {
  KeyValue,
  OpReply,
  Reply,
  ReplyHeader,
  Revision,
  TxnReply,
  WatchEvent,
  WatchResponse,
} from '@kvorum/model'
import { codec } from './codec.js'
import { innerRevisions, toResponse, toWatchResponse, toHeader, type Identity } from './toMessages.js'
import { bytesTag, enclose, varintTag, writeBytes, writeCount, writeId } from './wireFields.js'
import { WireWriter } from './wireWriter.js'

/**
 * The answers that are sent most, from the model's records to bytes without messages in between. The same
 * bytes as `codec(...).encode(toResponse(...))`, several times as fast for large ranges; a test compares.
 */
export interface AnswerEncoder {
  /** Of any RPC that is answered with a Reply. */
  response(header: ReplyHeader, reply: Reply): Uint8Array
  watch(response: WatchResponse): Uint8Array
}

/** Bytes of a pair besides its key and value: tags, lengths, four numbers and a lease. A guess. */
const PAIR_OVERHEAD = 48

export function answerEncoder(identity: Identity): AnswerEncoder {
  const prefix = codec('etcdserverpb.ResponseHeader').encode({
    cluster_id: identity.cluster,
    member_id: identity.member,
  })
  const leaseGranted = codec('etcdserverpb.LeaseGrantResponse')
  const timeToLive = codec('etcdserverpb.LeaseTimeToLiveResponse')
  const leases = codec('etcdserverpb.LeaseLeasesResponse')
  const watch = codec('etcdserverpb.WatchResponse')
  return {
    response(header, reply) {
      if (reply.kind === 'op') {
        const out = new WireWriter(64 + opBytes(reply.op))
        writeOpReply(out, reply.op, () => writeHeader(out, prefix, header))
        return out.finish()
      }
      const message = toResponse(toHeader(identity, header), reply)
      // an answer without facts, and that of a renewal, have the fields of the ones they are encoded as
      if (reply.kind === 'leaseTimeToLive') return timeToLive.encode(message)
      return reply.kind === 'leases' ? leases.encode(message) : leaseGranted.encode(message)
    },
    watch(response) {
      if (response.kind !== 'events') return watch.encode(toWatchResponse(identity, response))
      const out = new WireWriter(64 + eventsBytes(response.events))
      writeEvents(out, response.events)
      writeCount(out, 7, response.fragment ? 1 : 0)
      if (response.watchId !== 0) {
        out.count(response.watchId)
        out.varint(varintTag(2))
      }
      writeHeader(out, prefix, response.header)
      return out.finish()
    },
  }
}

/** The writer goes backwards: see WireWriter. */
function nested(out: WireWriter, field: number, write: () => void): void {
  const before = out.length
  write()
  enclose(out, field, before)
}

function writeHeader(out: WireWriter, prefix: Uint8Array, header: ReplyHeader): void {
  nested(out, 1, () => {
    writeCount(out, 1000, header.ageMs ?? 0)
    writeCount(out, 4, header.term)
    writeCount(out, 3, header.revision)
    out.raw(prefix)
  })
}

const writeInnerHeader = (out: WireWriter, revision: Revision): void =>
  nested(out, 1, () => writeCount(out, 3, revision))

function writeOpReply(out: WireWriter, reply: OpReply, header: () => void): void {
  switch (reply.kind) {
    case 'range':
      writeCount(out, 4, reply.count)
      writeCount(out, 3, reply.more ? 1 : 0)
      writePairs(out, 2, reply.kvs)
      break
    case 'put':
      if (reply.prev !== null) writePair(out, 2, reply.prev)
      break
    case 'delete':
      writePairs(out, 3, reply.prevs)
      writeCount(out, 2, reply.deleted)
      break
    case 'txn':
      writeTxn(out, reply, lastFirst(innerRevisions(reply)))
      break
  }
  header()
}

function writeTxn(out: WireWriter, reply: TxnReply, revisions: Revision[]): void {
  for (let i = reply.responses.length - 1; i >= 0; i--)
    nested(out, 3, () => writeResponseOp(out, revisions, reply.responses[i]!))
  writeCount(out, 2, reply.succeeded ? 1 : 0)
}

/** A stack to take them from the way the writer goes. */
function lastFirst(revisions: Iterator<Revision, undefined>): Revision[] {
  const all: Revision[] = []
  for (let next = revisions.next(); next.value !== undefined; next = revisions.next()) all.push(next.value)
  return all
}

/** Field numbers of ResponseOp's members. */
const RESPONSE_OPS = { range: 1, put: 2, delete: 3, txn: 4 } as const

function writeResponseOp(out: WireWriter, revisions: Revision[], reply: OpReply): void {
  nested(out, RESPONSE_OPS[reply.kind], () => {
    if (reply.kind === 'txn') {
      writeTxn(out, reply, revisions)
      return writeInnerHeader(out, 0)
    }
    const revision = revisions.pop() ?? 0
    writeOpReply(out, reply, () => writeInnerHeader(out, revision))
  })
}

function writePairs(out: WireWriter, field: number, pairs: readonly KeyValue[]): void {
  for (let i = pairs.length - 1; i >= 0; i--) writePair(out, field, pairs[i]!)
}

function writePair(out: WireWriter, field: number, pair: KeyValue): void {
  const before = out.length
  writeFieldsOf(out, pair)
  enclose(out, field, before)
}

/** A KeyValue message by itself, as etcd's database files hold it. */
export function encodePair(pair: KeyValue): Uint8Array {
  const out = new WireWriter(pairBytes(pair))
  writeFieldsOf(out, pair)
  return out.finish()
}

function writeFieldsOf(out: WireWriter, pair: KeyValue): void {
  writeId(out, 6, pair.lease)
  writeBytes(out, 5, pair.value)
  writeBeforeValue(out, pair)
}

function writeBeforeValue(out: WireWriter, pair: KeyValue): void {
  writeCount(out, 4, pair.version)
  writeCount(out, 3, pair.mod)
  writeCount(out, 2, pair.create)
  writeBytes(out, 1, pair.key)
}

/** Values from this size on are cheaper to pass on than to copy. */
const PASSED_BYTES_MIN = 2_048

/**
 * Of a RangeResponse the pairs alone, or some of them, as pieces to be sent one behind the other; large values are pieces
 * by themselves, and not copied. Encoded messages one behind the other are one message with the fields of all.
 */
export function encodePairs(pairs: readonly KeyValue[]): Uint8Array[] {
  const pieces: Uint8Array[] = []
  let inPieces = 0
  let out = new WireWriter(copiedBytes(pairs))
  for (let i = pairs.length - 1; i >= 0; i--) {
    const pair = pairs[i]!
    const before = inPieces + out.length
    writeId(out, 6, pair.lease)
    if (pair.value.length < PASSED_BYTES_MIN) writeBytes(out, 5, pair.value)
    else {
      inPieces += out.length + pair.value.length
      if (out.length > 0) pieces.push(out.finish())
      pieces.push(pair.value)
      out = new WireWriter()
      out.varint(pair.value.length)
      out.varint(bytesTag(5))
    }
    writeBeforeValue(out, pair)
    out.varint(inPieces + out.length - before)
    out.varint(bytesTag(2))
  }
  if (out.length > 0) pieces.push(out.finish())
  return pieces.reverse()
}

/** Those behind the last value that is not copied: the others are written to writers of their own. */
function copiedBytes(pairs: readonly KeyValue[]): number {
  const from = pairs.findLastIndex(({ value }) => value.length >= PASSED_BYTES_MIN)
  return pairsBytes(from < 0 ? pairs : pairs.slice(from + 1)) + PAIR_OVERHEAD
}

/** Only the events of a WatchResponse. They are its last field, so they can follow a response that was encoded without them. */
export function encodeEvents(events: readonly WatchEvent[]): Uint8Array {
  const out = new WireWriter(eventsBytes(events))
  writeEvents(out, events)
  return out.finish()
}

function writeEvents(out: WireWriter, events: readonly WatchEvent[]): void {
  for (let i = events.length - 1; i >= 0; i--) nested(out, 11, () => writeEvent(out, events[i]!))
}

function writeEvent(out: WireWriter, event: WatchEvent): void {
  if (event.prev !== null) writePair(out, 3, event.prev)
  writePair(out, 2, event.kv)
  writeCount(out, 1, event.kind === 'delete' ? 1 : 0)
}

const pairBytes = (pair: KeyValue): number => pair.key.length + pair.value.length + PAIR_OVERHEAD

const pairsBytes = (pairs: readonly KeyValue[]): number =>
  pairs.reduce((sum, pair) => sum + pairBytes(pair), 0)

const eventsBytes = (events: readonly WatchEvent[]): number =>
  events.reduce(
    (sum, event) => sum + pairBytes(event.kv) + (event.prev === null ? 0 : pairBytes(event.prev)),
    0,
  )

function opBytes(reply: OpReply): number {
  switch (reply.kind) {
    case 'range':
      return pairsBytes(reply.kvs)
    case 'put':
      return reply.prev === null ? 0 : pairBytes(reply.prev)
    case 'delete':
      return pairsBytes(reply.prevs)
    case 'txn':
      return reply.responses.reduce((sum, response) => sum + 16 + opBytes(response), 0)
  }
}
