import type { Metadata } from '@grpc/grpc-js'

/**
 * By default nginx accepts a request body of 1 MiB, and to nginx a whole gRPC stream is one request. It stalls a longer one for
 * seconds, and then resets it. So a stream that has sent this much is replaced; the rest is for what it still has to send.
 */
export const STREAM_BYTES_MAX = 768 * 1024

/** HTTP proxies add these response headers. A member only does with `--grpc-transport=grpc-js`. */
export const isFromProxy = (headers: Metadata): boolean =>
  ['date', 'server', 'via'].some(name => headers.get(name).length > 0)
