/**
 * The few protobuf messages that the generator sends, written by hand so that a request is a template whose
 * key is patched in place.
 */

export const METHOD = {
  put: '/etcdserverpb.KV/Put',
  range: '/etcdserverpb.KV/Range',
  deleteRange: '/etcdserverpb.KV/DeleteRange',
  txn: '/etcdserverpb.KV/Txn',
  leaseGrant: '/etcdserverpb.Lease/LeaseGrant',
  authenticate: '/etcdserverpb.Auth/Authenticate',
  lock: '/v3lockpb.Lock/Lock',
  unlock: '/v3lockpb.Lock/Unlock',
  status: '/etcdserverpb.Maintenance/Status',
} as const

const WIRE = { varint: 0, bytes: 2 } as const

function varint(value: number | bigint): Buffer {
  const bytes: number[] = []
  let rest = BigInt(value)
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  bytes.push(Number(rest))
  return Buffer.from(bytes)
}

const bytesField = (field: number, value: Uint8Array): Buffer =>
  Buffer.concat([varint(field * 8 + WIRE.bytes), varint(value.length), value])
const varintField = (field: number, value: number | bigint): Buffer =>
  Buffer.concat([varint(field * 8 + WIRE.varint), varint(value)])

export const putRequest = (key: Uint8Array, value: Uint8Array): Buffer =>
  Buffer.concat([bytesField(1, key), bytesField(2, value)])

export const leasedPutRequest = (key: Uint8Array, lease: bigint): Buffer =>
  Buffer.concat([bytesField(1, key), varintField(3, lease)])

export const withLease = (put: Buffer, lease: bigint): Buffer => Buffer.concat([put, varintField(3, lease)])

/** The server chooses the id. */
export const grantRequest = (ttl: number): Buffer => varintField(1, ttl)

export const rangeRequest = (key: Uint8Array): Buffer => bytesField(1, key)

/** Answered by the member that is asked from what it has, without asking the leader. */
export const serializableRequest = (key: Uint8Array): Buffer =>
  Buffer.concat([bytesField(1, key), varintField(7, 1)])

export const countRequest = (key: Uint8Array, end: Uint8Array): Buffer =>
  Buffer.concat([bytesField(1, key), bytesField(2, end), varintField(9, 1)])

/** `limit` 0: all keys of the range. */
export const listRequest = (key: Uint8Array, end: Uint8Array, limit: number): Buffer =>
  Buffer.concat([bytesField(1, key), bytesField(2, end), varintField(3, limit)])

/** As Kubernetes updates an object: put it if its revision is as expected (here: above 0), otherwise read it. */
export function swapRequest(key: Uint8Array, value: Uint8Array): Buffer {
  const modAboveZero = Buffer.concat([
    varintField(1, 1),
    varintField(2, 2),
    bytesField(3, key),
    varintField(6, 0),
  ])
  return Buffer.concat([
    bytesField(1, modAboveZero),
    putManyRequest([putRequest(key, value)]),
    bytesField(3, bytesField(1, rangeRequest(key))),
  ])
}

/** A put on condition that `guard` does not exist. */
export function fencedRequest(guard: Uint8Array, put: Uint8Array): Buffer {
  const createIsZero = Buffer.concat([varintField(2, 1), bytesField(3, guard), varintField(5, 0)])
  return Buffer.concat([bytesField(1, createIsZero), putManyRequest([put])])
}

export const deleteRangeRequest = (key: Uint8Array, end: Uint8Array): Buffer =>
  Buffer.concat([bytesField(1, key), bytesField(2, end)])

/** A transaction without compares: all puts at once. */
export const putManyRequest = (puts: readonly Uint8Array[]): Buffer =>
  Buffer.concat(puts.map(put => bytesField(2, bytesField(2, put))))

export const loginRequest = (name: string, password: string): Buffer =>
  Buffer.concat([bytesField(1, Buffer.from(name)), bytesField(2, Buffer.from(password))])

export const lockRequest = (name: Uint8Array, lease: bigint): Buffer =>
  Buffer.concat([bytesField(1, name), varintField(2, lease)])

/** `locked`: the response to Lock. */
export const unlockRequest = (locked: Buffer): Buffer => bytesField(1, fields(locked).get(2) as Buffer)

export interface MemberStatus {
  readonly memberId: bigint
  readonly leader: bigint
  readonly version: string
}

export function readStatus(body: Buffer): MemberStatus {
  const status = fields(body)
  const header = fields(bytesOf(status.get(1)))
  return {
    memberId: numberOf(header.get(2)),
    leader: numberOf(status.get(4)),
    version: bytesOf(status.get(2)).toString('utf8'),
  }
}

/** Of the header that begins every response of KV. */
export const readRevision = (body: Buffer): number =>
  Number(numberOf(fields(bytesOf(fields(body).get(1))).get(3)))
/** LeaseGrantResponse.ID */
export const readLease = (body: Buffer): bigint => numberOf(fields(body).get(2))
/** DeleteRangeResponse.deleted */
export const readDeleted = (body: Buffer): number => Number(numberOf(fields(body).get(2)))
/** RangeResponse.count */
export const readCount = (body: Buffer): number => Number(numberOf(fields(body).get(4)))

type Field = bigint | Buffer

const bytesOf = (field: Field | undefined): Buffer => (Buffer.isBuffer(field) ? field : Buffer.alloc(0))
const numberOf = (field: Field | undefined): bigint => (typeof field === 'bigint' ? field : 0n)

/** The last value of each field of a message made of varints and byte strings. */
function fields(body: Buffer): Map<number, Field> {
  const found = new Map<number, Field>()
  let at = 0
  const number = (): bigint => {
    let value = 0n
    for (let shift = 0n; ; shift += 7n) {
      const byte = body[at++]
      if (byte === undefined || shift > 63n) throw new Error('malformed varint in a response')
      value |= BigInt(byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
  }
  while (at < body.length) {
    const tag = Number(number())
    const wire = tag & 7
    if (wire === WIRE.varint) found.set(tag >> 3, number())
    else if (wire === WIRE.bytes) {
      const length = Number(number())
      found.set(tag >> 3, body.subarray(at, (at += length)))
    } else throw new Error(`wire type ${wire} in a response`)
  }
  return found
}
