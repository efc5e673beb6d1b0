import { Packr } from 'msgpackr'
import {
  asBuffer,
  clusterId,
  groupId,
  incarnation,
  LIMITS,
  MalformedError,
  nodeId,
  replicaId,
  unreachable,
  type BootIdentity,
  type PeerRefusal,
  type ReachedPeer,
  type Roster,
  type ShardLoad,
  type SnapshotMeta,
  type Witness,
} from '@kvorum/model'
import { isPeerRefusal } from './errorNames.js'
import { heartbeatsFromBytes, heartbeatsToBytes } from './heartbeatWire.js'
import { readHot, writeHot } from './hotParcels.js'
import { KINDS } from './kinds.js'
import { countItems, enterList, expectEnd, openScan, scanValue, type Scan } from './plainMsgpack.js'
import type { PlainWriter } from './plainWriter.js'
import { configFromWire, configToWire, messageFromWire, messageToWire } from './raftWire.js'
import { requestFromWire, requestToWire, resultFromWire, resultToWire } from './requestWire.js'
import type { ReplyPiece } from './replyPieces.js'
import type { Parcel, PlainParcel } from './types.js'
import { isPlain, plainOf, type Way } from './way.js'
import {
  type Wire,
  bool,
  bytes,
  levelFromWire,
  levelToWire,
  list,
  number,
  rangeFromWire,
  rangeToWire,
  text,
  unsigned,
} from './wire.js'

/**
 * Messages as msgpack lists: a number for the kind, then its fields in a fixed order. Plain msgpack (no
 * records, no shared structures), so that every frame can be read alone. Byte strings are copied out of the
 * network buffer, because entries outlive it.
 */
const packr = new Packr({ useRecords: false, copyBuffers: true })

/** Puts one message behind others of a frame's list. */
export function encodeParcel(out: PlainWriter, parcel: Parcel): void {
  if (!writeHot(out, parcel)) out.encoded(packr.pack(parcelToWire(parcel)))
}

export const encodePiece = ({ id, revision, term, total, from, bytes: part, way }: ReplyPiece): Uint8Array =>
  packr.pack([
    KINDS.replyPiece,
    id,
    revision,
    term,
    total,
    from,
    part,
    ...(way === null ? [] : [wayToWire(way)]),
  ])

/** The messages of one frame. Whatever is wrong with the bytes throws MalformedError. */
export function decodeParcels(payload: Uint8Array): (Parcel | ReplyPiece)[] {
  const scan = openScan(asBuffer(payload))
  const parcels: (Parcel | ReplyPiece)[] = []
  let beats = 0
  for (let left = enterList(scan); left > 0; left--) {
    const parcel = nextParcel(scan)
    const plain = parcel.kind === 'replyPiece' ? parcel : plainOf(parcel)
    if (plain.kind === 'heartbeats') beats += plain.beats.length
    if (beats > FRAME_HEARTBEATS_MAX) throw new MalformedError('too many heartbeats in one frame')
    parcels.push(parcel)
  }
  expectEnd(scan)
  return parcels
}

function nextParcel(scan: Scan<Buffer>): Parcel | ReplyPiece {
  const { payload, at } = scan
  const hot = readHot(payload, at)
  if (hot === null) return withLibrary(scan)
  countItems(scan, hot.items)
  scan.at = hot.end
  return hot.parcel
}

/** Any message, hot or not. */
export function withLibrary(scan: Scan): Parcel | ReplyPiece {
  const { payload, at } = scan
  scanValue(scan, 2)
  return parcelFromWire(list(packr.unpack(payload.subarray(at, scan.at))))
}

/** More than fit into a frame as senders make them; each costs many times its bytes in memory. */
export const FRAME_HEARTBEATS_MAX = 256 * 1024

function parcelToWire(parcel: Parcel): Wire {
  const kind = KINDS[parcel.kind]
  switch (parcel.kind) {
    case 'raft':
      return [kind, parcel.group, messageToWire(parcel.message)]
    case 'heartbeats':
      return [kind, heartbeatsToBytes(parcel.beats)]
    case 'hello':
      return [kind, parcel.cluster, parcel.node, identityToWire(parcel.identity), ...saidToWire(parcel)]
    case 'welcome':
      return [kind, identityToWire(parcel.identity), ...levelToWire(parcel.level)]
    case 'refused':
      return [kind, parcel.reason, identityToWire(parcel.identity)]
    case 'roster':
      return [kind, ...rosterToWire(parcel.roster)]
    case 'level':
      return [kind, parcel.wanted, parcel.kept]
    case 'slow':
      return [kind]
    case 'question':
    case 'answer':
      return [kind, parcel.id, parcel.text]
    case 'loads':
      return [kind, parcel.loads.map(loadToWire)]
    case 'request':
      return [kind, parcel.id, parcel.group, requestToWire(parcel.request), ...witnessToWire(parcel.witness)]
    case 'reply':
      return [kind, parcel.id, resultToWire(parcel.result)]
    case 'snapshotPull':
      return [kind, parcel.group, parcel.pull, parcel.stream, parcel.chunk]
    case 'snapshotChunk':
      return [
        kind,
        parcel.pull,
        parcel.stream,
        parcel.chunk,
        parcel.meta === null ? null : snapshotMetaToWire(parcel.meta),
        parcel.rows.map(row => [row.key, row.value]),
        parcel.done,
      ]
    case 'relay':
    case 'relayed':
      return [...wayToWire(parcel), parcelToWire(parcel.message)]
    case 'reaches':
      return [kind, parcel.peers.map(({ node, connection }) => [node, connection])]
    default:
      return unreachable(parcel)
  }
}

function parcelFromWire(wire: Wire): Parcel | ReplyPiece {
  switch (wire[0]) {
    case KINDS.replyPiece:
      return {
        kind: 'replyPiece',
        id: number(wire[1]),
        revision: number(wire[2]),
        term: number(wire[3]),
        total: number(wire[4]),
        from: number(wire[5]),
        bytes: bytes(wire[6]),
        way: wire[7] === undefined ? null : wayFromWire(list(wire[7])),
      }
    case KINDS.raft:
      return { kind: 'raft', group: groupId(number(wire[1])), message: messageFromWire(list(wire[2])) }
    case KINDS.heartbeats:
      return { kind: 'heartbeats', beats: heartbeatsFromBytes(bytes(wire[1])) }
    case KINDS.hello:
      return {
        kind: 'hello',
        cluster: clusterId(unsigned(wire[1])),
        node: nodeId(unsigned(wire[2])),
        identity: identityFromWire(list(wire[3])),
        peerUrls: saidFromWire(wire[4]),
        level: levelFromWire(wire[5]),
      }
    case KINDS.welcome:
      return {
        kind: 'welcome',
        identity: identityFromWire(list(wire[1])),
        level: levelFromWire(wire[2]),
      }
    case KINDS.refused:
      return {
        kind: 'refused',
        reason: refusalFromWire(wire[1]),
        identity: identityFromWire(list(wire[2])),
      }
    case KINDS.roster:
      return { kind: 'roster', roster: rosterFromWire(wire) }
    case KINDS.level:
      return { kind: 'level', wanted: levelFromWire(wire[1]), kept: levelFromWire(wire[2]) }
    case KINDS.slow:
      return { kind: 'slow' }
    case KINDS.question:
      return { kind: 'question', id: number(wire[1]), text: toldFromWire(wire[2]) }
    case KINDS.answer:
      return { kind: 'answer', id: number(wire[1]), text: toldFromWire(wire[2]) }
    case KINDS.loads:
      return { kind: 'loads', loads: loadsFromWire(wire[1]) }
    case KINDS.request:
      return forwardedFromWire(wire)
    case KINDS.reply:
      return { kind: 'reply', id: number(wire[1]), result: resultFromWire(list(wire[2])) }
    case KINDS.snapshotPull:
      return {
        kind: 'snapshotPull',
        group: groupId(number(wire[1])),
        pull: number(wire[2]),
        stream: number(wire[3]),
        chunk: number(wire[4]),
      }
    case KINDS.snapshotChunk:
      return {
        kind: 'snapshotChunk',
        pull: number(wire[1]),
        stream: number(wire[2]),
        chunk: number(wire[3]),
        meta: wire[4] === null ? null : snapshotMetaFromWire(list(wire[4])),
        rows: list(wire[5]).map(row => ({ key: bytes(list(row)[0]), value: bytes(list(row)[1]) })),
        done: bool(wire[6]),
      }
    case KINDS.relay:
      return { ...wayFromWire(wire), message: plainFromWire(wire[2]) }
    case KINDS.relayed:
      return { ...wayFromWire(wire), message: plainFromWire(wire[3]) }
    case KINDS.reaches:
      return { kind: 'reaches', peers: reachedFromWire(wire[1]) }
    default:
      throw new MalformedError(`unknown message kind ${String(wire[0])}`)
  }
}

const witnessToWire = (witness: Witness | undefined): Wire =>
  witness === undefined ? [] : [witness.replica, witness.term]

function forwardedFromWire(wire: Wire): Parcel {
  const id = number(wire[1])
  const group = groupId(number(wire[2]))
  const request = requestFromWire(list(wire[3]))
  if (wire[4] === undefined) return { kind: 'request', id, group, request }
  const witness = { replica: replicaId(number(wire[4])), term: number(wire[5]) }
  return { kind: 'request', id, group, request, witness }
}

const wayToWire = (way: Way): Wire =>
  way.kind === 'relay' ? [KINDS.relay, way.to] : [KINDS.relayed, way.from, identityToWire(way.identity)]

function wayFromWire(wire: Wire): Way {
  const node = nodeId(unsigned(wire[1]))
  if (wire[0] === KINDS.relay) return { kind: 'relay', to: node }
  if (wire[0] === KINDS.relayed)
    return { kind: 'relayed', from: node, identity: identityFromWire(list(wire[2])) }
  throw new MalformedError(`unknown relay kind ${String(wire[0])}`)
}

/** A message goes through one third node, never through two. */
function plainFromWire(value: unknown): PlainParcel {
  const wire = list(value)
  if (wire[0] === KINDS.relay || wire[0] === KINDS.relayed)
    throw new MalformedError('a message was relayed twice')
  const message = parcelFromWire(wire)
  if (!isPlain(message)) throw new MalformedError('a message of this kind cannot be relayed')
  return message
}

function reachedFromWire(value: unknown): ReachedPeer[] {
  const peers = list(value)
  if (peers.length > LIMITS.peersReachedMax) throw new MalformedError('too many members')
  return peers.map(item => {
    const [node, connection] = list(item)
    return { node: nodeId(unsigned(node)), connection: number(connection) }
  })
}

function toldFromWire(value: unknown): string {
  const told = text(value)
  if (told.length > LIMITS.tellingCharactersMax) throw new MalformedError('a question or answer is too long')
  return told
}

const identityToWire = (identity: BootIdentity): Wire => [identity.incarnation, identity.boot, identity.nonce]
const identityFromWire = (wire: Wire): BootIdentity => ({
  incarnation: incarnation(unsigned(wire[0])),
  boot: number(wire[1]),
  nonce: unsigned(wire[2]),
})

/** Where the sender is reached, left out by one that does not say, and has no level to say behind it. */
function saidToWire({ peerUrls, level }: Extract<Parcel, { kind: 'hello' }>): Wire {
  const said = levelToWire(level)
  return peerUrls.length === 0 && said.length === 0 ? [] : [[...peerUrls], ...said]
}
function saidFromWire(value: unknown): readonly string[] {
  const peerUrls = value === undefined ? [] : list(value).map(text)
  if (peerUrls.length > LIMITS.peerUrlsSaidMax) throw new MalformedError('a hello with too many peer URLs')
  if (peerUrls.some(({ length }) => length > LIMITS.peerUrlCharactersMax))
    throw new MalformedError('a hello with a peer URL that is too long')
  return peerUrls
}

const rosterToWire = ({ index, members, removed }: Roster): Wire => [
  index,
  members.map(({ node, peerUrls, incarnation, founder }) => [node, [...peerUrls], incarnation, founder]),
  [...removed],
]
const rosterFromWire = (wire: Wire): Roster => ({
  index: number(wire[1]),
  members: list(wire[2]).map(item => {
    const [node, peerUrls, directory, founder] = list(item)
    return {
      node: nodeId(unsigned(node)),
      peerUrls: list(peerUrls).map(text),
      incarnation: incarnation(unsigned(directory)),
      founder: bool(founder),
    }
  }),
  removed: list(wire[3]).map(node => nodeId(unsigned(node))),
})

const loadToWire = (load: ShardLoad): Wire => [
  load.group,
  load.epoch,
  load.bytes,
  load.bytesMiddle,
  load.requests,
  load.requestsMiddle,
]

function loadsFromWire(value: unknown): ShardLoad[] {
  const loads = list(value)
  if (loads.length > LIMITS.shardsMax) throw new MalformedError('too many shard reports')
  return loads.map(item => {
    const [group, epoch, size, bytesMiddle, requests, requestsMiddle] = list(item)
    return {
      group: groupId(number(group)),
      epoch: number(epoch),
      bytes: number(size),
      bytesMiddle: middleFromWire(bytesMiddle),
      requests: number(requests),
      requestsMiddle: middleFromWire(requestsMiddle),
    }
  })
}

function middleFromWire(value: unknown): Uint8Array | null {
  if (value === null) return null
  const key = bytes(value)
  if (key.length > LIMITS.middleKeyBytesMax) throw new MalformedError('a split key is too long')
  return key
}

const snapshotMetaToWire = (meta: SnapshotMeta): Wire => [
  meta.group,
  meta.index,
  meta.term,
  configToWire(meta.config),
  ...(meta.range === undefined ? [] : [rangeToWire(meta.range)]),
]
const snapshotMetaFromWire = (wire: Wire): SnapshotMeta => ({
  group: groupId(number(wire[0])),
  index: number(wire[1]),
  term: number(wire[2]),
  config: configFromWire(list(wire[3])),
  ...(wire[4] === undefined ? {} : { range: rangeFromWire(wire[4]) }),
})

function refusalFromWire(value: unknown): PeerRefusal {
  const reason = text(value)
  if (!isPeerRefusal(reason)) throw new MalformedError('unknown refusal reason')
  return reason
}
