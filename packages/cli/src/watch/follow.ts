import type { pb } from '@kvorum/protocol'
import type { Connection, WatchControl } from '../connection.js'
import { printAnswer } from '../format/answer.js'
import { explicit } from '../format/json.js'
import { printHeaderFields, printKeyValueFields, printPair, type Printer } from '../format/printer.js'
import { quote } from '../format/quote.js'
import type { Environment, Io } from '../io.js'
import type { WatchPlan } from './plan.js'

/** How a watch came to its end. */
export type WatchEnd = 'ended' | 'canceled' | 'commandFailed'

/** Prints what is watched, and runs the command for one change after the other. */
export async function followWatch(
  io: Io,
  connection: Connection,
  out: Printer,
  { request, command }: WatchPlan,
  control?: WatchControl,
): Promise<WatchEnd> {
  for await (const response of connection.watch(request, control)) {
    if (response.canceled) {
      io.say(`Error: ${whyCanceled(response)}`)
      return 'canceled'
    }
    printResponse(out, response)
    for (const event of command === null ? [] : response.events) {
      const failure = await io.runProgram(command!, variablesOf(response, event))
      if (failure === null) continue
      io.say(`Error: the command ${command![0]} ${failure.reason}, so the watch ends.`)
      return 'commandFailed'
    }
  }
  return 'ended'
}

/** As etcd's command hands them on: in double quotes, with escapes. */
const variablesOf = (response: pb.WatchResponse, event: pb.Event): Environment => ({
  ETCD_WATCH_REVISION: String(response.header?.revision ?? 0),
  ETCD_WATCH_EVENT_TYPE: `"${typeName(event)}"`,
  ETCD_WATCH_KEY: quote(event.kv?.key ?? NOTHING),
  ETCD_WATCH_VALUE: quote(event.kv?.value ?? NOTHING),
})

const NOTHING = new Uint8Array(0)

export function whyCanceled({
  compact_revision: compacted,
  cancel_reason: reason,
}: pb.WatchResponse): string {
  const why = compacted > 0 ? `the history before revision ${compacted} has been compacted` : reason
  return `the server canceled the watch: ${why === '' ? 'no reason given' : why}`
}

function printResponse(out: Printer, response: pb.WatchResponse): void {
  printAnswer(out, 'etcdserverpb.Watch/Watch', response, {
    json: () => responseJson(response),
    fields: () => printFields(out, response),
    simple: () => {
      if (response.events.length === 0) out.line(`progress notify: ${response.header?.revision ?? 0}`)
      else for (const event of response.events) printEvent(out, event)
    },
  })
}

const typeName = (event: pb.Event): string => (event.type === 0 ? 'PUT' : 'DELETE')

function printEvent(out: Printer, event: pb.Event): void {
  out.line(typeName(event))
  if (event.prev_kv !== null) printPair(out, event.prev_kv)
  if (event.kv !== null) printPair(out, event.kv)
}

function printFields(out: Printer, response: pb.WatchResponse): void {
  printHeaderFields(out, response.header)
  for (const event of response.events) {
    out.field('Type', typeName(event))
    if (event.prev_kv !== null) printKeyValueFields(out, 'Prev', event.prev_kv)
    if (event.kv !== null) printKeyValueFields(out, '', event.kv)
  }
}

const responseJson = (response: pb.WatchResponse): string =>
  explicit({
    Header: response.header ?? {},
    Events: response.events,
    CompactRevision: response.compact_revision,
    Canceled: response.canceled,
    Created: response.created,
  })
