import { createHash } from 'node:crypto'
import type { Edge } from '../edge/edge.js'
import { responseHeader } from '../edge/edge.js'
import { failure } from '../edge/unary.js'
import type { ResponseOf, StreamOut, Streaming } from './handler.js'
import { steadySender } from './steadySender.js'

const NAME = 'etcdserverpb.Maintenance/Snapshot'
/** As etcd sends them; clients do not care, but the last one is the hash alone. */
const BLOB_BYTES = 32 * 1024

type Out = StreamOut<ResponseOf<typeof NAME>>

/** A file in etcd's format of all that this node knows, then its SHA-256. Ends with the client. */
export const snapshot: Streaming<typeof NAME> = (edge, out) => {
  const gone = new AbortController()
  return {
    receive: () => {
      makeAndSend(edge, out, gone.signal).catch((error: unknown) => out.end(failure(edge, NAME, error).error))
    },
    halfClosed: () => undefined,
    closed: () => gone.abort(),
  }
}

async function makeAndSend(edge: Edge, out: Out, signal: AbortSignal): Promise<void> {
  // Files that are kept for interrupted backups make room for it.
  const made = await edge.transfers.begin(0, signal)
  if (!made.ok) {
    out.end(made.error)
    return
  }
  const { file } = made.value
  try {
    const { header: at, clusterVersion: version } = edge.node.status()
    const header = responseHeader(edge, at)
    const send = steadySender(out, signal)
    const hash = createHash('sha256')
    for (let offset = 0; offset < file.bytes;) {
      const blob = await file.read(offset, Math.min(BLOB_BYTES, file.bytes - offset))
      if (blob.length === 0) throw new Error('the snapshot file has shrunk')
      offset += blob.length
      hash.update(blob)
      await send({ header, remaining_bytes: file.bytes - offset, blob, version })
      if (signal.aborted) return
    }
    await send({ header, remaining_bytes: 0, blob: hash.digest(), version })
    out.end()
  } finally {
    await file.close()
  }
}
