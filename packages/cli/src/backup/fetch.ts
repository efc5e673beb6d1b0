import type { Begun, Fetch, Incoming } from '@kvorum/backup'
import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { connectOptions, endpointsOf, type GlobalValues } from '../globals.js'
import type { Io } from '../io.js'

/** How often a lost connection is tried again in a row, and how long to wait in between. */
const TRIES = 20
const AGAIN_MS = 1_000

/** A file is only known to the member that made it: its name says which. */
const nameOf = (endpoint: string, file: string): string => `${endpoint} ${file}`

/**
 * Fetches files for a backup from one member after another, until one has what is asked for. When the connection is lost in the
 * middle, the same member is asked for the rest.
 */
export const fetchFrom =
  (io: Io, globals: GlobalValues): Fetch =>
  async (since, begun) => {
    const [known = '', file = ''] = begun?.file.split(' ') ?? []
    const endpoints = endpointsOf(globals)
    const order = endpoints.includes(known) ? [known, ...endpoints.filter(each => each !== known)] : endpoints
    let problem: unknown = null
    for (const endpoint of order) {
      const request = endpoint === known && begun !== null ? { since, file, offset: begun.offset } : { since }
      try {
        const stream = await openStream(io, globals, endpoint, request)
        if (stream.head.revision >= since) return incomingOf(io, globals, endpoint, stream)
        problem = new Error(
          `${endpoint} is at revision ${stream.head.revision}, behind the backup, which ends at ${since}. If this is another cluster or a restored one, use another directory.`,
        )
        await stream.close()
      } catch (error) {
        if (codeOf(error) === 'ERR_KV_COMPACTED') return 'compacted'
        // The answer of a member says more than that another one is down.
        if (problem !== null && codeOf(error) === 'ERR_KV_NOT_CONNECTED' && codeOf(problem) !== codeOf(error))
          continue
        problem =
          codeOf(error) === 'ERR_KV_UNIMPLEMENTED'
            ? new Error(`${endpoint} is an etcd or an older kvorum. Back it up with kvorum snapshot save.`)
            : error
      }
    }
    throw problem ?? new Error('no endpoint is given')
  }

interface Stream {
  readonly head: pb.FetchResponse
  readonly rest: AsyncGenerator<pb.FetchResponse, void, undefined>
  readonly close: () => Promise<void>
}

interface Asked extends Partial<Begun> {
  readonly since: number
}

async function openStream(io: Io, globals: GlobalValues, endpoint: string, asked: Asked): Promise<Stream> {
  const connection: Connection = await io.connect(connectOptions(globals, [endpoint]))
  try {
    const rest = connection.fetchPast(asked)
    const first = await rest.next()
    if (first.done === true) throw new Error(`${endpoint} sent nothing`)
    return { head: first.value, rest, close: () => connection.close() }
  } catch (error) {
    await connection.close()
    throw error
  }
}

function incomingOf(io: Io, globals: GlobalValues, endpoint: string, first: Stream): Incoming {
  const { header, file, bytes, since, revision, whole, times } = first.head
  const line = { stream: first }
  return {
    ...{ since, revision, whole, times, bytes },
    fingerprints: { since: first.head.since_fingerprint, revision: first.head.revision_fingerprint },
    cluster: (header?.cluster_id ?? 0n).toString(16),
    file: nameOf(endpoint, file),
    blobs: blobsOf(line, io, asked => openStream(io, globals, endpoint, asked)),
    close: () => line.stream.close(),
  }
}

async function* blobsOf(
  line: { stream: Stream },
  io: Io,
  open: (asked: Asked) => Promise<Stream>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { file, since, offset } = line.stream.head
  let at = offset
  for (let tries = 0; ;) {
    try {
      for await (const { blob } of line.stream.rest) {
        at += blob.length
        tries = 0
        yield blob
      }
      return
    } catch (error) {
      if (++tries > TRIES) throw error
    }
    await line.stream.close()
    line.stream = await again(() => open({ since, file, offset: at }), io, tries)
    if (line.stream.head.file !== file)
      throw new Error('the member no longer has the rest of the file; run the command again')
  }
}

async function again(open: () => Promise<Stream>, io: Io, tried: number): Promise<Stream> {
  for (let tries = tried; ; tries++) {
    await io.pause(AGAIN_MS)
    try {
      return await open()
    } catch (error) {
      if (tries >= TRIES) throw error
    }
  }
}

const codeOf = (error: unknown): unknown => (error instanceof Error && 'code' in error ? error.code : null)
