import { EMPTY } from '@kvorum/model'
import { pb, type Init } from '@kvorum/protocol'
import { defineClientCommand } from '../command.js'
import { withConnection } from '../session.js'
import { choice, count, duration, toggle, type FlagValues } from '../flag.js'
import { printAnswer } from '../format/answer.js'
import { createPrinter, printHeaderFields, printKeyValueFields, printPair } from '../format/printer.js'
import type { Printer } from '../format/printer.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { revisionOf, time } from '../past/moment.js'
import type { Arguments } from '../arguments.js'
import { keyRange, RANGE_FLAGS } from '../keyRange.js'

const { NONE, ASCEND, DESCEND } = pb.RangeRequestSortOrder
const { KEY, VERSION, CREATE, MOD, VALUE } = pb.RangeRequestSortTarget

export const GET_FLAGS = {
  ...RANGE_FLAGS,
  rev: count('revision', 'Read as of this revision; 0 is the latest.'),
  limit: count('n', 'Maximum number of keys; 0 is no limit.'),
  'keys-only': toggle('Print only keys.'),
  'count-only': toggle('Print only the number of keys.'),
  'sort-by': choice(
    { key: 'key', version: 'version', create: 'create', modify: 'modify', value: 'value' },
    'key',
    'Sort by this.',
  ),
  'min-mod-rev': count('revision', 'Only keys that were changed at this revision or later.'),
  'max-mod-rev': count(
    'revision',
    'Only keys that were last changed at this revision or earlier; 0 is no limit.',
  ),
  'min-create-rev': count('revision', 'Only keys that were created at this revision or later.'),
  'max-create-rev': count(
    'revision',
    'Only keys that were created at this revision or earlier; 0 is no limit.',
  ),
  order: choice({ ascend: 'ascend', descend: 'descend' }, 'ascend', 'Sort order.'),
  'print-value-only': toggle('Print only values.'),
  consistency: choice(
    { l: 'l', s: 's' },
    'l',
    'l: linearizable, the newest data. s: serializable, the data of one member, possibly old.',
  ),
} as const

const TARGETS = { key: KEY, version: VERSION, create: CREATE, modify: MOD, value: VALUE } as const

/** The request that the arguments ask for; transactions use the same words. */
export function getRequest(args: Arguments<typeof GET_FLAGS>): Parsed<Init<pb.RangeRequest>> {
  const range = keyRange(args)
  if (!range.ok) return range
  const { flags, given } = args
  const sorted = given.has('sort-by') || given.has('order')
  return accepted({
    ...range.value,
    revision: flags.rev,
    limit: flags.limit,
    keys_only: flags['keys-only'],
    count_only: flags['count-only'],
    sort_order: !sorted ? NONE : flags.order === 'descend' ? DESCEND : ASCEND,
    sort_target: TARGETS[flags['sort-by']],
    serializable: flags.consistency === 's',
    min_mod_revision: flags['min-mod-rev'],
    max_mod_revision: flags['max-mod-rev'],
    min_create_revision: flags['min-create-rev'],
    max_create_revision: flags['max-create-rev'],
  })
}

const COMMAND_FLAGS = {
  ...GET_FLAGS,
  'max-age': duration(
    'Accept data up to this old, so that the member (even a learner) can respond from its own replica.',
    0,
  ),
  at: time('Read as of this time: 14:05, "2026-03-01 14:05", or 10m for ten minutes ago.'),
  stream: toggle('Stream the response, for results that are too large for one message.'),
} as const

interface Prepared {
  readonly request: Init<pb.RangeRequest>
  readonly flags: FlagValues<typeof COMMAND_FLAGS>
}

export const get = defineClientCommand<typeof COMMAND_FLAGS, Prepared>({
  name: 'get',
  usage: '<key> [range-end] [flags]',
  summary: 'Reads a key, a range, or all keys with a prefix.',
  flags: COMMAND_FLAGS,
  rest: { least: 1, most: 2, areBytes: true },
  prepare: args => {
    const request = getRequest(args)
    if (!request.ok) return request
    if (args.flags.at !== null && args.flags.rev > 0) return rejected('--at and --rev cannot be combined')
    const max_age_ms = Math.floor(args.flags['max-age'])
    const aged = max_age_ms > 0 ? { ...request.value, serializable: false, max_age_ms } : request.value
    return accepted({ request: aged, flags: args.flags })
  },
  run: (io, globals, { request: latest, flags }) =>
    withConnection(io, globals, async connection => {
      const request =
        flags.at === null
          ? latest
          : { ...latest, revision: await revisionOf(connection, flags.at, latest.key!) }
      const out = createPrinter(io, globals)
      const print = (response: pb.RangeResponse): void => printRange(out, response, flags)
      if (!flags.stream) print(await connection.call('etcdserverpb.KV/Range', request))
      else if (out.format === 'simple' && !flags['count-only'])
        for await (const piece of connection.rangeStream(request)) print(piece)
      else print(await whole(connection.rangeStream(request)))
    }),
})

/** One answer of many pieces. */
async function whole(pieces: AsyncIterable<pb.RangeResponse>): Promise<pb.RangeResponse> {
  const kvs: pb.KeyValue[] = []
  let last: pb.RangeResponse = { header: null, kvs, more: false, count: 0 }
  for await (const piece of pieces) {
    kvs.push(...piece.kvs)
    last = piece
  }
  return { ...last, kvs }
}

const printRange = (out: Printer, response: pb.RangeResponse, flags: FlagValues<typeof GET_FLAGS>): void =>
  printAnswer(out, 'etcdserverpb.KV/Range', response, {
    fields: () => printRangeFields(out, response),
    simple: () => {
      if (flags['count-only']) out.line(String(response.count))
      else for (const kv of response.kvs) printEntry(out, kv, flags)
    },
  })

function printEntry(out: Printer, kv: pb.KeyValue, flags: FlagValues<typeof GET_FLAGS>): void {
  if (flags['print-value-only']) out.bytes(kv.value)
  else printPair(out, flags['keys-only'] ? { ...kv, value: EMPTY } : kv)
}

export function printRangeFields(out: Printer, response: pb.RangeResponse): void {
  printHeaderFields(out, response.header)
  for (const kv of response.kvs) printKeyValueFields(out, '', kv)
  out.field('More', response.more)
  out.field('Count', response.count)
}
