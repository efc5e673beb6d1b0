import type { RawResponse } from '@kvorum/client'
import { codec, rpcNamed, type RpcName } from '@kvorum/protocol'
import { printJson } from './json.js'
import type { Printer } from './printer.js'
import { tableText } from './table.js'

export interface TableRows {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** How an answer is printed where it is not simply the message itself. */
interface Forms {
  simple(): void
  fields(): void
  /** Where etcdctl has a JSON of its own. */
  json?(): string
  /** The same as a value, for an answer that may be too long for one string. */
  jsonValue?(): object
  /** Of commands that can print one. */
  table?(): TableRows
}

/** Prints what a server said the way the user asked for. */
export function printAnswer<Name extends RpcName>(
  out: Printer,
  rpc: Name,
  response: RawResponse<Name>,
  forms: Forms,
): void {
  switch (out.format) {
    case 'json':
      if (forms.json !== undefined) return out.line(forms.json())
      return printJson(forms.jsonValue?.() ?? response, piece => out.raw(Buffer.from(piece)))
    case 'protobuf':
      return out.raw(codec(rpcNamed(rpc).response).encode(response as never))
    case 'fields':
      return forms.fields()
    case 'table': {
      const { head, rows } = forms.table?.() ?? { head: [], rows: [] }
      return out.line(tableText(head, rows))
    }
    case 'simple':
      return forms.simple()
  }
}
