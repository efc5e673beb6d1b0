import { ok, refuse } from '@kvorum/model'
import type { Edge } from '../edge/edge.js'
import { responseHeader } from '../edge/edge.js'
import { failure } from '../edge/unary.js'
import { beUpToDate } from '../past/upToDate.js'
import { contentOf, type Transfer } from '../past/transfers.js'
import { clusterHeader } from './cluster.js'
import type { RequestOf, ResponseOf, StreamOut, Streaming, Unary } from './handler.js'
import { steadySender } from './steadySender.js'

export const revisionAt: Unary<'kvorum.v1.Past/RevisionAt'> = async (edge, { time }) => {
  const { found, since } = await edge.clusterTimes.at(time)
  return ok({ header: clusterHeader(edge), found, known_since: since ?? 0 })
}

const FETCH = 'kvorum.v1.Past/Fetch'

type Out = StreamOut<ResponseOf<typeof FETCH>>

/** Makes a file and sends it, or goes on with one that a client has left in the middle. */
export const fetchFile: Streaming<typeof FETCH> = (edge, out) => {
  const gone = new AbortController()
  return {
    receive: request => {
      fetching(edge, out, request, gone.signal).catch((error: unknown) =>
        out.end(failure(edge, FETCH, error).error),
      )
    },
    halfClosed: () => undefined,
    closed: () => gone.abort(),
  }
}

async function fetching(
  edge: Edge,
  out: Out,
  { since, file, offset }: RequestOf<typeof FETCH>,
  signal: AbortSignal,
): Promise<void> {
  const resumed = file === '' ? null : edge.transfers.resume(file)
  const upToDate = resumed === null ? await beUpToDate(edge, signal) : ok(null)
  if (!upToDate.ok) return out.end(upToDate.error)
  const begun = resumed === null ? await edge.transfers.begin(since, signal) : ok(resumed)
  if (!begun.ok) return out.end(begun.error)
  const transfer = begun.value
  // A file that is gone is made anew, and its name tells the client so.
  const from = resumed === null ? 0 : offset
  let isSent = false
  try {
    if (from > transfer.file.wholeBytes) return out.end(refuse('malformed', { detail: 'the offset' }).error)
    await sendFrom(edge, out, transfer, from, signal)
    // Ending the stream aborts the signal, too.
    isSent = !signal.aborted
    if (isSent) out.end()
  } catch (error) {
    if (edge.transfers.owns(transfer)) throw error
    out.end(refuse('canceled').error)
  } finally {
    if (signal.aborted && !isSent) edge.transfers.leave(transfer)
    else await transfer.file.close()
  }
}

async function sendFrom(
  edge: Edge,
  out: Out,
  transfer: Transfer,
  from: number,
  signal: AbortSignal,
): Promise<void> {
  const { id, file } = transfer
  const { oldest, revision, whole, fingerprints } = file
  const send = steadySender(out, signal)
  await send({
    header: responseHeader(edge, edge.node.status().header),
    file: id,
    bytes: file.wholeBytes,
    since: oldest,
    revision,
    whole,
    since_fingerprint: fingerprints.since,
    revision_fingerprint: fingerprints.revision,
    offset: from,
    times: await edge.clusterTimes.between(oldest, revision),
  })
  for await (const blob of contentOf(file, from)) {
    await send({ blob })
    if (signal.aborted) return
  }
}
