import { KvorumError } from '@kvorum/client'
import type { pb, RpcName } from '@kvorum/protocol'
import type { Arguments } from '../arguments.js'
import { defineClientCommand, type Command, type RestRule } from '../command.js'
import type { Connection } from '../connection.js'
import { Explained } from '../explained.js'
import type { FlagTable } from '../flag.js'
import { printAnswer, type TableRows } from '../format/answer.js'
import { createPrinter, printHeaderFields, type Printer } from '../format/printer.js'
import type { Format, GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import type { Parsed } from '../parsed.js'
import { withConnection } from '../session.js'

export const NO_FLAGS = {} as const

type Answer = { readonly header: pb.ResponseHeader | null }

interface Verb<Table extends FlagTable, Prepared, Response extends Answer> {
  readonly name: string
  readonly usage: string
  readonly summary: string
  readonly details?: string
  readonly flags: Table
  readonly rest: RestRule
  prepare(args: Arguments<Table>): Parsed<Prepared>
  /** The call whose answer is printed; by default the last one that `ask` makes. */
  readonly prints?: RpcName
  ask(connection: Connection, prepared: Prepared, io: Io): Promise<Response>
  simple(out: Printer, response: Response, prepared: Prepared): void
  /** Beside the header. */
  fields?(out: Printer, response: Response): void
  table?(response: Response): TableRows
  /** The server's answer alone, if `ask` has added to it. */
  json?(response: Response): object
}

const FORMATS: readonly Format[] = ['simple', 'json', 'fields', 'protobuf']

/** A command that asks once and prints the answer as it was asked to. */
export const defineVerb = <Table extends FlagTable, Prepared, Response extends Answer>(
  verb: Verb<Table, Prepared, Response>,
): Command =>
  defineClientCommand<Table, Prepared>({
    name: verb.name,
    usage: verb.usage,
    summary: verb.summary,
    ...(verb.details === undefined ? {} : { details: verb.details }),
    flags: verb.flags,
    rest: verb.rest,
    formats: verb.table === undefined ? FORMATS : [...FORMATS, 'table'],
    prepare: args => verb.prepare(args),
    run: (io: Io, globals: GlobalValues, prepared: Prepared) =>
      withConnection(io, globals, async connection => {
        let asked: RpcName = 'etcdserverpb.KV/Range'
        const call: Connection['call'] = (name, request) => {
          asked = name
          return connection.call(name, request)
        }
        const response = await verb.ask({ ...connection, call }, prepared, io)
        const out = createPrinter(io, globals)
        printAnswer(out, verb.prints ?? asked, response as never, {
          simple: () => verb.simple(out, response, prepared),
          fields: () => {
            printHeaderFields(out, response.header)
            verb.fields?.(out, response)
          },
          jsonValue: () => verb.json?.(response) ?? response,
          table: () => verb.table?.(response) ?? { head: [], rows: [] },
        })
      }),
  })

/** For a command that no permission on keys allows; etcd's text for the refusal does not say so. */
export const defineRootVerb: typeof defineVerb = verb =>
  defineVerb({
    ...verb,
    ask: (connection, prepared, io) => verb.ask(connection, prepared, io).catch(explainDenial),
  })

export function explainDenial(error: unknown): never {
  const isDenied = error instanceof KvorumError && error.code === 'ERR_KV_PERMISSION_DENIED'
  throw isDenied ? new Explained(error, 'This command needs the role root.') : error
}
