import type { KvorumError } from '@kvorum/client'
import { prefixEnd, utf8 } from '@kvorum/model'
import { pb } from '@kvorum/protocol'
import type { Answer, OpenRegistry } from '@kvorum/server'
import type { Connection } from './connection.js'
import type { Io } from './io.js'
import { isPassing } from './passing.js'

/** How a server of this program asks a discovery service: as a client of that cluster. */
export const registryOver =
  ({ connect }: Pick<Io, 'connect'>): OpenRegistry =>
  service => {
    let connection: Connection | null = null
    const ask = async <Value>(question: (to: Connection) => Promise<Value>): Promise<Answer<Value>> => {
      try {
        connection ??= await connect({ ...service, requestBytesMax: 0, responseBytesMax: 0, debug: false })
        return { kind: 'answer', value: await question(connection) }
      } catch (error) {
        // All that is asked may be repeated.
        const { message } = error as KvorumError
        return { kind: isPassing(error) ? 'away' : 'refused', problem: message }
      }
    }
    return {
      read: prefix =>
        ask(async to => {
          const key = utf8(prefix)
          const request = { key, range_end: prefixEnd(key)! }
          const { kvs } = await to.call('etcdserverpb.KV/Range', request)
          return kvs.map(each => ({
            key: text(each.key),
            value: text(each.value),
            createRevision: each.create_revision,
          }))
        }),
      add: keys =>
        ask(async to => {
          const [first] = keys[0]!
          const isMissing = { key: utf8(first), target: pb.CompareCompareTarget.CREATE, create_revision: 0 }
          const puts = keys.map(([key, value]) => ({ request_put: { key: utf8(key), value: utf8(value) } }))
          await to.call('etcdserverpb.KV/Txn', { compare: [isMissing], success: puts })
          return null
        }),
      close: async () => connection?.close(),
    }
  }

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()
