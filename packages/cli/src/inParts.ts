import { KvorumError } from '@kvorum/client'

export const hasTooManyBytes = (error: unknown): boolean =>
  error instanceof KvorumError && error.code === 'ERR_KV_REQUEST_TOO_LARGE'

const isTooLarge = (error: unknown): boolean =>
  hasTooManyBytes(error) || (error instanceof KvorumError && error.code === 'ERR_KV_TOO_MANY_OPS')

/**
 * Writes the items in order: all at once, or in smaller parts if the server's limits are too low for that.
 * `splitsAfter`: the failures that mean this.
 */
export async function inParts<Item>(
  items: readonly Item[],
  write: (part: readonly Item[]) => Promise<void>,
  splitsAfter: (error: unknown) => boolean = isTooLarge,
): Promise<void> {
  for (let [done, most] = [0, items.length]; done < items.length;) {
    const part = items.slice(done, done + most)
    try {
      await write(part)
      done += part.length
    } catch (error) {
      if (part.length === 1 || !splitsAfter(error)) throw error
      most = Math.ceil(part.length / 2)
    }
  }
}
