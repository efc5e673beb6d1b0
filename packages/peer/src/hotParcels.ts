import {
  copyPart,
  groupId,
  replicaId,
  type ClientRequest,
  type ClientResult,
  type Entry,
  type GroupId,
  type KeyRange,
  type RequestId,
} from '@kvorum/model'
import type { Message } from '@kvorum/raft'
import { KINDS } from './kinds.js'
import { PlainReader } from './plainReader.js'
import type { PlainWriter } from './plainWriter.js'
import { ENTRY_KINDS, RAFT } from './raftWire.js'
import { REQUESTS } from './requestWire.js'
import type { Parcel } from './types.js'
import { rangeFromWire, rangeToWire } from './wire.js'

/**
 * The messages that are sent thousands of times a second: entries and their acknowledgements, forwarded writes, the steps of
 * cross-shard transactions, and their answers. They are written and read without the library, but with the same bytes. Anything
 * unusual is left to the library.
 */

type Request = Extract<Parcel, { kind: 'request' }>

/** False: the library has to encode it, and nothing has been written. */
export function writeHot(out: PlainWriter, parcel: Parcel): boolean {
  switch (parcel.kind) {
    case 'raft':
      return writeMessage(out, parcel.group, parcel.message)
    case 'request':
      return writeRequest(out, parcel)
    case 'reply':
      return writeReply(out, parcel.id, parcel.result)
    default:
      return false
  }
}

function writeMessage(out: PlainWriter, group: GroupId, message: Message): boolean {
  if (message.kind === 'append') {
    writeHead(out, group, message, APPEND_ITEMS)
    writeEntries(out, message)
    return true
  }
  if (message.kind !== 'appendReply' || message.rejected) return false
  writeHead(out, group, message, ACCEPTED_ITEMS)
  out.bool(false)
  out.number(message.match)
  return true
}

type Append = Extract<Message, { kind: 'append' }>
type AppendReply = Extract<Message, { kind: 'appendReply' }>

const APPEND_ITEMS = 8
/** Of an answer that rejects nothing. */
const ACCEPTED_ITEMS = 7

function writeHead(out: PlainWriter, group: GroupId, message: Append | AppendReply, items: number): void {
  out.list(3)
  out.number(KINDS.raft)
  out.number(group)
  out.list(items)
  out.number(RAFT[message.kind])
  out.number(message.from)
  out.number(message.to)
  out.number(message.term)
  out.number(message.prevIndex)
}

function writeEntries(out: PlainWriter, { prevTerm, commit, entries }: Append): void {
  out.number(prevTerm)
  out.number(commit)
  out.list(ENTRY_ITEMS * entries.length)
  for (const { term, kind, time, data } of entries) {
    out.number(term)
    out.number(ENTRY_KINDS.indexOf(kind))
    out.number(time)
    out.bytes(data)
  }
}

function writeRequest(out: PlainWriter, { id, group, request, witness }: Request): boolean {
  if (witness !== undefined) return false
  if ((request.kind !== 'write' && request.kind !== 'transaction') || request.authority !== undefined)
    return false
  out.list(4)
  out.number(KINDS.request)
  out.number(id)
  out.number(group)
  out.list(3)
  out.number(REQUESTS[request.kind])
  if (request.kind === 'transaction') out.number(request.group)
  else {
    out.list(request.ranges.length)
    for (const range of request.ranges) out.bytes(rangeToWire(range))
  }
  out.bytes(request.command)
  return true
}

function writeReply(out: PlainWriter, id: RequestId, result: ClientResult): boolean {
  if (!result.ok) return false
  const { header, body } = result.value
  out.list(3)
  out.number(KINDS.reply)
  out.number(id)
  out.list(4)
  out.bool(true)
  out.number(header.revision)
  out.number(header.term)
  out.bytes(body)
  return true
}

export interface HotParcel {
  readonly parcel: Parcel
  /** Where the next one begins. */
  readonly end: number
  /** How many values it was made of. */
  readonly items: number
}

/** The message that begins at `at`. Null: the library has to read it, whether it is of another kind or malformed. */
export function readHot(payload: Buffer, at: number): HotParcel | null {
  const input = new PlainReader(payload, at)
  const length = input.list()
  const kind = input.number()
  const parcel =
    kind === KINDS.raft && length === 3
      ? readMessage(payload, input)
      : kind === KINDS.request && length === 4
        ? readRequest(payload, input)
        : kind === KINDS.reply && length === 3
          ? readReply(input)
          : null
  return parcel === null || input.odd ? null : { parcel, end: input.at, items: input.items }
}

function readMessage(payload: Buffer, input: PlainReader): Parcel | null {
  const group = groupId(input.number())
  const length = input.list()
  const kind = input.number()
  const from = replicaId(input.number())
  const to = replicaId(input.number())
  const term = input.number()
  const prevIndex = input.number()
  if (kind === RAFT.appendReply && length === ACCEPTED_ITEMS) {
    if (input.bool()) return null
    const match = input.number()
    return {
      kind: 'raft',
      group,
      message: { from, to, term, kind: 'appendReply', prevIndex, rejected: false, match },
    }
  }
  if (kind !== RAFT.append || length !== APPEND_ITEMS) return null
  const prevTerm = input.number()
  const commit = input.number()
  const entries = readEntries(payload, input, prevIndex)
  if (entries === null) return null
  const message: Message = { from, to, term, kind: 'append', prevIndex, prevTerm, commit, entries }
  return { kind: 'raft', group, message }
}

/** Of one list. The library has longer ones counted before anything is made of them. */
export const ITEMS_MAX = 64 * 1024

/** Four items an entry; the index follows from the position. */
const ENTRY_ITEMS = 4

function readEntries(payload: Buffer, input: PlainReader, prevIndex: number): Entry[] | null {
  const items = input.list()
  if (items > ITEMS_MAX) return null
  const begin = input.at
  for (let left = items; left > 0 && !input.odd; left -= ENTRY_ITEMS) {
    for (let i = 1; i < ENTRY_ITEMS; i++) input.number()
    input.skipBytes()
  }
  if (input.odd || items % ENTRY_ITEMS !== 0 || !Number.isSafeInteger(prevIndex + items)) return null
  if (items === 0) return []
  // They outlive the buffer of the network. As they go together, one copy is enough for all.
  const copied = new PlainReader(copyPart(payload, begin, input.at), 0)
  const entries: Entry[] = []
  for (let index = prevIndex + 1; entries.length < items / ENTRY_ITEMS; index++) {
    const term = copied.number()
    const kind = ENTRY_KINDS[copied.number()]
    if (kind === undefined) return null
    entries.push({ index, term, kind, time: copied.number(), data: copied.bytes() })
  }
  return entries
}

function readRequest(payload: Buffer, input: PlainReader): Parcel | null {
  const id = input.number()
  const group = groupId(input.number())
  if (input.list() !== 3) return null
  const kind = input.number()
  const request =
    kind === REQUESTS.write
      ? readWrite(payload, input)
      : kind === REQUESTS.transaction
        ? readStep(input)
        : null
  return request === null ? null : { kind: 'request', id, group, request }
}

const readStep = (input: PlainReader): ClientRequest => ({
  kind: 'transaction',
  group: groupId(input.number()),
  command: input.copy(),
})

function readWrite(payload: Buffer, input: PlainReader): ClientRequest | null {
  const begin = input.at
  const count = input.list()
  if (count > ITEMS_MAX) return null
  for (let left = count; left > 0 && !input.odd; left--) input.skipBytes()
  input.skipBytes()
  if (input.odd) return null
  const again = new PlainReader(payload, begin)
  const ranges: KeyRange[] = []
  for (let left = again.list(); left > 0; left--) ranges.push(rangeFromWire(again.copy()))
  return { kind: 'write', ranges, command: again.copy() }
}

function readReply(input: PlainReader): Parcel | null {
  const id = input.number()
  if (input.list() !== 4 || !input.bool()) return null
  const header = { revision: input.number(), term: input.number() }
  return { kind: 'reply', id, result: { ok: true, value: { header, body: input.copy() } } }
}
