import type { Field } from '@kvorum/grpc'
import { PROGRESS_HEADER } from '@kvorum/protocol'
import type { AnyStream } from '../rpc/registry.js'

const OF_WATCH: readonly Field[] = [[PROGRESS_HEADER, 'true']]

/** The response headers of a stream, beside those of gRPC itself. */
export const headFieldsOf = ({ name }: AnyStream): readonly Field[] | null =>
  name === 'etcdserverpb.Watch/Watch' ? OF_WATCH : null
