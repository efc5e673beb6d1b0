import { TokenRefused } from './attempts.js'
import { KvorumError } from './error.js'
import { linkSignals } from './linkedSignal.js'
import { METHODS } from './method.js'
import { openedUnless } from './opening.js'
import { responsesOf } from './responses.js'
import type { Transport } from './transport.js'

/** A piece of a snapshot file. The last 32 bytes of the file are the SHA-256 hash of all bytes before them. */
export interface SnapshotPiece {
  readonly bytes: Uint8Array
  /** Number of bytes remaining. May be an estimate. */
  readonly remaining: number
}

/** One snapshot of one server; it does not go on elsewhere when that is lost. */
export async function* snapshotPieces(
  transport: Transport,
  signal: AbortSignal | undefined,
): AsyncGenerator<SnapshotPiece, void, undefined> {
  const ended = linkSignals(signal, transport.closing)
  let hasBegun = false
  try {
    for await (const piece of download(transport, ended.signal)) {
      hasBegun = true
      yield piece
    }
  } catch (error) {
    if (hasBegun || !(error instanceof KvorumError && error.cause instanceof TokenRefused)) throw error
    // The token had expired. The next stream gets a new one.
    yield* download(transport, ended.signal)
  } finally {
    ended.unlink()
  }
}

async function* download(
  transport: Transport,
  ended: AbortSignal,
): AsyncGenerator<SnapshotPiece, void, undefined> {
  ended.throwIfAborted()
  const { stream, fail } = await openedUnless(ended, transport.stream(METHODS.snapshot))
  const abort = (): void => stream.cancel()
  ended.addEventListener('abort', abort, { once: true })
  try {
    ended.throwIfAborted()
    stream.write({})
    stream.end()
    for await (const { blob, remaining_bytes } of responsesOf(stream, fail))
      yield { bytes: blob, remaining: remaining_bytes }
  } catch (error) {
    ended.throwIfAborted()
    throw error
  } finally {
    ended.removeEventListener('abort', abort)
    stream.cancel()
  }
}
