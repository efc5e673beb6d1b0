/**
 * Use this instead of `instanceof Promise`. Bluebird and Zone.js may replace the global class, but async functions still return the
 * built-in one.
 */
export const isPromise = (value: unknown): value is Promise<unknown> =>
  typeof (value as Partial<Promise<unknown>> | null | undefined)?.then === 'function'
