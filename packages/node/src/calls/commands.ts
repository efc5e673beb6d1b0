import { assert, commandHeader, encodeShardCommand, type ClientRequest, withHeader } from '@kvorum/model'
import { encodeMetaCommand, withMetaAuthRevision } from '@kvorum/placement'

/** The log entry of a request that changes something, with what it was allowed by. `lends`: all members know lent sessions. */
export function commandOf(request: ClientRequest, lends = false): Uint8Array {
  const command = plainCommand(request, lends)
  const { authority } = request
  if (authority === undefined) return command
  if (request.kind === 'meta' || request.kind === 'alarm')
    return withMetaAuthRevision(command, authority.fence)
  const { session } = commandHeader(command)
  const header = { session, authRevision: authority.fence }
  return withHeader(
    command,
    authority.writable === null ? header : { ...header, writable: authority.writable },
  )
}

function plainCommand(request: ClientRequest, lends: boolean): Uint8Array {
  switch (request.kind) {
    case 'write':
    case 'meta':
    case 'transaction':
      return request.command
    case 'compact':
      return encodeShardCommand({ kind: 'compact', revision: request.revision })
    case 'leaseGrant':
      return encodeShardCommand({ kind: 'leaseGrant', id: request.id, ttl: request.ttl })
    case 'leaseRevoke':
      return encodeShardCommand({ kind: 'leaseRevoke', id: request.id })
    case 'sessionOpen':
      return encodeShardCommand({
        kind: 'sessionOpen',
        lease: request.lease,
        ...(lends ? { lendable: true } : {}),
      })
    case 'authFence':
      return encodeShardCommand({ kind: 'authFence', fence: request.fence })
    case 'alarm': {
      const { change, member, alarm } = request
      return encodeMetaCommand({ kind: 'alarm', change, member, alarm })
    }
    default:
      assert(false, () => `a ${request.kind} request is not a command`)
  }
}
