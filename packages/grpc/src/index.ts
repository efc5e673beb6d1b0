/**
 * gRPC for servers: HTTP/2 over sockets that somebody else accepted.
 *
 *   socket -> frames -> head, messages -> Service.open(call) -> CallSink
 *   socket <- frames <- windows        <- call.answer, write, end, refuse
 *
 * Everything that one round of the event loop has to say on a connection leaves in one write.
 */
export type { Status } from './answerHeads.js'
export type { Call, CallSink } from './call.js'
export type { ClientSocket } from './clientSocket.js'
export type { Service } from './connection.js'
export {
  CODE,
  FLAG,
  FRAME,
  FRAME_BYTES_MAX,
  FRAME_HEAD_BYTES,
  PREFACE,
  SETTING,
  STREAM_ID_MAX,
  WINDOW_DEFAULT,
} from './frames.js'
export type { Field } from './fields.js'
export { readTimeout, type Head } from './head.js'
export type { HttpCall } from './httpCall.js'
export { decodeHuffman } from './hpack/huffman.js'
export { CONNECTION_LIMITS, type ConnectionLimits } from './limits.js'
export { Pacer } from './pacer.js'
export { GrpcServer, type ServerOptions } from './server.js'
