import { KvorumError } from '@kvorum/client'

/** Whether a request that is safe to repeat may succeed soon. A full etcd leaves the outcome open, but stays full. */
export const isPassing = (error: unknown): error is KvorumError =>
  error instanceof KvorumError && (error.retryable || error.indeterminate) && error.code !== 'ERR_KV_NO_SPACE'
