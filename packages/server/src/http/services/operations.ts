import type { Operation } from '../kv/operation.js'
import { GET_SERVICE, GET_SERVICES } from './getServices.js'
import { DELETE_INSTANCE, POST_HEARTBEAT, PUT_INSTANCE } from './registration.js'

/** Services over HTTP, in the same way as keys. */
export const SERVICE_OPERATIONS: readonly Operation[] = [
  GET_SERVICES,
  GET_SERVICE,
  PUT_INSTANCE,
  POST_HEARTBEAT,
  DELETE_INSTANCE,
]
