import type { pb } from '@kvorum/protocol'
import { defineClientCommand, refuse } from '../command.js'
import { BAD_INPUT, DONE } from '../exitStatus.js'
import { toggle } from '../flag.js'
import { printAnswer } from '../format/answer.js'
import { createPrinter, printHeaderFields, printPair, type Printer } from '../format/printer.js'
import { accepted } from '../parsed.js'
import { withConnection } from '../session.js'
import { readScript } from '../txn/script.js'
import { printDel, printDelFields } from './del.js'
import { printRangeFields } from './get.js'
import { printPut, printPutFields } from './put.js'

const TXN_FLAGS = { interactive: toggle('Prompt for each part (also -i).') } as const

const DETAILS = `The transaction is read from standard input, in three parts that each end with an empty line: comparisons,
requests if all of them are true, requests otherwise. For example:

  mod("flag") > "0"
  value("owner") = "me"

  put flag "on again"
  get owner --prefix

  del flag

  (an empty line)

Compare ver, create, mod, val or lease with =, !=, < or >.`

export const txn = defineClientCommand<typeof TXN_FLAGS, boolean>({
  name: 'txn',
  usage: '[flags] < script',
  summary: 'Runs a transaction.',
  details: DETAILS,
  flags: TXN_FLAGS,
  rest: { least: 0, most: 0 },
  prepare: args => accepted(args.flags.interactive),
  run: async (io, globals, interactive) => {
    const script = await readScript(io.readLines(), title => interactive && io.write(`${title}\n`))
    if (!script.ok) return refuse(io, 'txn', { ...script, status: BAD_INPUT })
    return withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.KV/Txn', script.value)
      const out = createPrinter(io, globals)
      printAnswer(out, 'etcdserverpb.KV/Txn', response, {
        jsonValue: () => txnJson(response),
        fields: () => printFields(out, response),
        simple: () => printSimple(out, response),
      })
      return DONE
    })
  },
})

function printSimple(out: Printer, response: pb.TxnResponse): void {
  out.line(response.succeeded ? 'SUCCESS' : 'FAILURE')
  for (const { response_put, response_range, response_delete_range } of response.responses) {
    out.line('')
    if (response_put !== null) printPut(out, response_put)
    if (response_delete_range !== null) printDel(out, response_delete_range)
    for (const kv of response_range?.kvs ?? []) printPair(out, kv)
  }
}

function printFields(out: Printer, response: pb.TxnResponse): void {
  printHeaderFields(out, response.header)
  out.field('Succeeded', response.succeeded)
  for (const { response_put, response_range, response_delete_range } of response.responses) {
    if (response_put !== null) printPutFields(out, response_put)
    if (response_delete_range !== null) printDelFields(out, response_delete_range)
    if (response_range !== null) printRangeFields(out, response_range)
  }
}

/** Each answer under the name that etcd's command gives it. */
function txnJson({ header, succeeded, responses }: pb.TxnResponse): object {
  return { header: header ?? {}, succeeded, responses: responses.map(one => ({ Response: named(one) })) }
}

function named({ response_put, response_delete_range, response_range }: pb.ResponseOp): object {
  if (response_put !== null) return { ResponsePut: response_put }
  if (response_delete_range !== null) return { ResponseDeleteRange: response_delete_range }
  return { ResponseRange: response_range ?? {} }
}
