import { isClosedError } from '../error.js'

/**
 * Like a watch, a loop ends without an error when its client is closed: nobody may be awaiting it, and a rejection would
 * end the process. A loop that begins on a closed client still rejects.
 */
export async function* untilClosed<Item>(
  closing: AbortSignal,
  items: AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  const wasOpen = !closing.aborted
  try {
    yield* items
  } catch (error) {
    if (!(wasOpen && closing.aborted && isClosedError(error))) throw error
  }
}
