import type { LeaseId } from '@kvorum/model'
import { defineClientCommand, type Command } from '../command.js'
import { DONE, NOT_LET_IN } from '../exitStatus.js'
import { formatLeaseId, parseLeaseId, toggle } from '../flag.js'
import { printAnswer } from '../format/answer.js'
import { explicit } from '../format/json.js'
import { createPrinter, printHeaderFields, type Printer } from '../format/printer.js'
import { quote } from '../format/quote.js'
import type { Io } from '../io.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { withConnection } from '../session.js'
import type { pb } from '@kvorum/protocol'

const NO_FLAGS = {} as const

function leaseArgument({ rest }: { readonly rest: readonly string[] }): Parsed<LeaseId> {
  const id = parseLeaseId(rest[0]!)
  return id.ok ? id : rejected(`"${rest[0]}" ${id.reason}`)
}

/** With `-w json` etcd's command puts the header's fields beside the others. */
function flatJson(header: pb.ResponseHeader | null, fields: Readonly<Record<string, unknown>>): string {
  if (header === null) return explicit(fields)
  const { cluster_id, member_id, revision, raft_term } = header
  return explicit({ cluster_id, member_id, revision, raft_term, ...fields })
}

const grant = defineClientCommand<typeof NO_FLAGS, number>({
  name: 'lease grant',
  usage: '<ttl-seconds>',
  summary: 'Creates a lease and prints its id.',
  flags: NO_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [ttl = ''] }) => {
    const seconds = /^[0-9]+$/.test(ttl) ? Number(ttl) : NaN
    return Number.isSafeInteger(seconds) ? accepted(seconds) : rejected(`"${ttl}" is not a number of seconds`)
  },
  run: (io, globals, ttl) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Lease/LeaseGrant', { TTL: ttl })
      const out = createPrinter(io, globals)
      const { ID, TTL } = response
      printAnswer(out, 'etcdserverpb.Lease/LeaseGrant', response, {
        json: () => flatJson(response.header, { ID, TTL, Error: response.error }),
        fields: () => printLeaseFields(out, response),
        simple: () => out.line(`lease ${formatLeaseId(ID)} granted with TTL(${TTL}s)`),
      })
    }),
})

const revoke = defineClientCommand<typeof NO_FLAGS, LeaseId>({
  name: 'lease revoke',
  usage: '<lease>',
  summary: 'Revokes a lease, and deletes the keys attached to it.',
  flags: NO_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: leaseArgument,
  run: (io, globals, id) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Lease/LeaseRevoke', { ID: id })
      const out = createPrinter(io, globals)
      printAnswer(out, 'etcdserverpb.Lease/LeaseRevoke', response, {
        fields: () => printHeaderFields(out, response.header),
        simple: () => out.line(`lease ${formatLeaseId(id)} revoked`),
      })
    }),
})

const TTL_FLAGS = { keys: toggle('Also print the keys attached to the lease.') } as const
interface TimeToLive {
  readonly ID: LeaseId
  readonly keys: boolean
}

const timeToLive = defineClientCommand<typeof TTL_FLAGS, TimeToLive>({
  name: 'lease timetolive',
  usage: '<lease> [flags]',
  summary: 'Prints the remaining time of a lease.',
  flags: TTL_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: args => {
    const id = leaseArgument(args)
    return id.ok ? accepted({ ID: id.value, keys: args.flags.keys }) : id
  },
  run: (io, globals, request) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Lease/LeaseTimeToLive', request)
      const out = createPrinter(io, globals)
      printAnswer(out, 'etcdserverpb.Lease/LeaseTimeToLive', response, {
        json: () => timeToLiveJson(response),
        fields: () => printTimeToLiveFields(out, response),
        simple: () => printTimeToLive(out, request, response),
      })
    }),
})

const timeToLiveJson = ({ header, ID, TTL, grantedTTL, keys }: pb.LeaseTimeToLiveResponse): string =>
  flatJson(header, { id: ID, ttl: TTL, 'granted-ttl': grantedTTL, keys })

function printTimeToLiveFields(out: Printer, response: pb.LeaseTimeToLiveResponse): void {
  printLeaseFields(out, response)
  out.field('GrantedTTL', response.grantedTTL)
  for (const key of response.keys) out.field('Key', key)
}

function printTimeToLive(out: Printer, request: TimeToLive, response: pb.LeaseTimeToLiveResponse): void {
  const name = `lease ${formatLeaseId(request.ID)}`
  if (response.TTL < 0) return out.line(`${name} already expired`)
  const keys = response.keys.map(key => quote(key).slice(1, -1)).join(' ')
  const attached = request.keys ? `, attached keys([${keys}])` : ''
  return out.line(`${name} granted with TTL(${response.grantedTTL}s), remaining(${response.TTL}s)${attached}`)
}

const list = defineClientCommand<typeof NO_FLAGS, null>({
  name: 'lease list',
  usage: '',
  summary: 'Lists the leases.',
  flags: NO_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  run: (io, globals) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Lease/LeaseLeases', {})
      const out = createPrinter(io, globals)
      const ids = response.leases.map(({ ID }) => ID)
      printAnswer(out, 'etcdserverpb.Lease/LeaseLeases', response, {
        json: () => flatJson(response.header, { leases: ids.map(id => ({ id })) }),
        fields: () => {
          printHeaderFields(out, response.header)
          for (const id of ids) out.field('ID', id)
        },
        simple: () => {
          out.line(`found ${ids.length} leases`)
          for (const id of ids) out.line(formatLeaseId(id))
        },
      })
    }),
})

const KEEP_FLAGS = { once: toggle('Renew the lease once and exit.') } as const
interface KeepAlive {
  readonly id: LeaseId
  readonly once: boolean
}

const keepAlive = defineClientCommand<typeof KEEP_FLAGS, KeepAlive>({
  name: 'lease keep-alive',
  usage: '<lease> [flags]',
  summary: 'Renews a lease until you stop the command.',
  flags: KEEP_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: args => {
    const id = leaseArgument(args)
    return id.ok ? accepted({ id: id.value, once: args.flags.once }) : id
  },
  run: (io, globals, { id, once }) =>
    withConnection(io, globals, async connection => {
      const out = createPrinter(io, globals)
      for await (const response of connection.keepAlive(id, globals['command-timeout'])) {
        if (response.TTL <= 0) return gone(io, out, id, once)
        printKeepAlive(out, response)
        if (once) break
      }
      return DONE
    }),
})

/** For etcdctl the end of a lease ends its keeping in good order; only who asks for one renewal has not got it. */
function gone(io: Io, out: Printer, id: LeaseId, once: boolean): number {
  const text = `lease ${formatLeaseId(id)} expired or revoked`
  if (once) io.say(`Error: ${text}`)
  else out.line(`${text}.`)
  return once ? NOT_LET_IN : DONE
}

function printKeepAlive(out: Printer, response: pb.LeaseKeepAliveResponse): void {
  const { header, ID, TTL } = response
  printAnswer(out, 'etcdserverpb.Lease/LeaseKeepAlive', response, {
    json: () => flatJson(header, { ID, TTL }),
    fields: () => printLeaseFields(out, response),
    simple: () => out.line(`lease ${formatLeaseId(ID)} keepalived with TTL(${TTL})`),
  })
}

interface LeaseResponse {
  readonly header: pb.ResponseHeader | null
  readonly ID: bigint
  readonly TTL: number
}

function printLeaseFields(out: Printer, { header, ID, TTL }: LeaseResponse): void {
  printHeaderFields(out, header)
  out.field('ID', ID)
  out.field('TTL', TTL)
}

export const leaseCommands: readonly Command[] = [grant, revoke, timeToLive, list, keepAlive]
