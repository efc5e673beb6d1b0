import { codec, pb, type Init } from '@kvorum/protocol'
import { crc32c } from '@kvorum/storage'
import { RECORD } from '#src/takeover/logRecords.js'

/** Writes a file of etcd's log as etcd does. */
export class LogWriter {
  checksum: number
  readonly #frames: Buffer[] = []

  /** `checksum`: where the file before ended. */
  constructor(checksum = 0) {
    this.checksum = checksum
    this.record(RECORD.checksum, Buffer.alloc(0))
    this.record(RECORD.metadata, Buffer.from('of a member'))
  }

  record(kind: number, data: Uint8Array): this {
    if (kind !== RECORD.checksum) this.checksum = crc32c(data, this.checksum)
    const record = codec('walpb.LogRecord').encode({ type: kind, crc: this.checksum, data })
    const padding = (8 - (record.length % 8)) % 8
    const head = Buffer.alloc(8)
    head.writeUIntLE(record.length, 0, 6)
    head[7] = padding === 0 ? 0 : 0x80 | padding
    this.#frames.push(head, Buffer.from(record), Buffer.alloc(padding))
    return this
  }

  entry(Index: number, Term: number, request: Init<pb.InternalRaftRequest> | Uint8Array | null): this {
    const Data =
      request === null
        ? Buffer.alloc(0)
        : request instanceof Uint8Array
          ? request
          : codec('etcdserverpb.InternalRaftRequest').encode(request)
    return this.record(RECORD.entry, codec('raftpb.Entry').encode({ Index, Term, Data }))
  }

  put(index: number, term: number, value: string, key = 'k'): this {
    return this.entry(index, term, { put: { key: Buffer.from(key), value: Buffer.from(value) } })
  }

  memberChange(Index: number, Term: number, change: Init<pb.ConfChange>): this {
    const [Type, Data] = [pb.EntryType.EntryConfChange, codec('raftpb.ConfChange').encode(change)]
    return this.record(RECORD.entry, codec('raftpb.Entry').encode({ Type, Index, Term, Data }))
  }

  committed(commit: number, term = 1): this {
    return this.record(RECORD.state, codec('raftpb.HardState').encode({ term, vote: 1, commit }))
  }

  snapshot(index: number, term: number): this {
    return this.record(RECORD.snapshot, codec('walpb.LogSnapshot').encode({ index, term }))
  }

  /** With the zeros that a file has before it is full. */
  bytes(zeros = 4096): Buffer {
    return Buffer.concat([...this.#frames, Buffer.alloc(zeros)])
  }
}

export const logName = (number: number, first: number): string =>
  `${number.toString(16).padStart(16, '0')}-${first.toString(16).padStart(16, '0')}.wal`
